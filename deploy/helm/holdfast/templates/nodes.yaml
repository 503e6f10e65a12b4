{{- $name := include "holdfast.name" . }}
{{- range $role, $group := .Values.roles }}
{{- if $group.replicas }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}-{{ $role }}
  labels: {{- include "holdfast.labels" $ | nindent 4 }}
spec:
  replicas: {{ $group.replicas }}
  serviceName: {{ $name }}-admin
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "holdfast.labels" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $role }}
  template:
    metadata:
      labels: {{- include "holdfast.labels" $ | nindent 8 }}
        app.kubernetes.io/component: {{ $role }}
        holdfast/serves-mail: {{ ne $role "worker" | quote }}
      annotations:
        checksum/config: {{ include (print $.Template.BasePath "/config.yaml") $ | sha256sum | quote }}
        {{- with $.Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "holdfast.pod" $ | nindent 6 }}
      terminationGracePeriodSeconds: {{ add 60 $.Values.drainSeconds }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "holdfast.labels" $ | nindent 14 }}
              app.kubernetes.io/component: {{ $role }}
      containers:
        - name: holdfast
          {{- include "holdfast.container" $ | nindent 10 }}
          env:
            - {name: HOLDFAST__NODE__ROLE, value: {{ $role }}}
            {{- with $.Values.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: admin, containerPort: 8443}
            {{- if ne $role "worker" }}
            {{- range $listener, $_ := include "holdfast.listeners" $ | fromYaml }}
            - {name: {{ $listener }}, containerPort: {{ .container }}}
            {{- end }}
            {{- end }}
          {{- if and (ne $role "worker") $.Values.drainSeconds }}
          # SIGTERM closes the ports at once, so it must wait until the balancers have stopped sending clients.
          lifecycle:
            preStop:
              exec: {command: [sleep, {{ $.Values.drainSeconds | int | quote }}]}
          {{- end }}
          # The ports do not respond while a starting node waits for Cassandra.
          startupProbe:
            httpGet: {path: /health, port: admin, scheme: HTTPS}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 120
          livenessProbe:
            httpGet: {path: /health, port: admin, scheme: HTTPS}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /ready, port: admin, scheme: HTTPS}
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{ toJson ($group.resources | default dict) }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/holdfast}
            {{- include "holdfast.mounts" $ | nindent 12 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $.Values.persistence.storageClass }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests:
            storage: {{ $.Values.persistence.size | quote }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}-{{ $role }}
  labels: {{- include "holdfast.labels" $ | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "holdfast.labels" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $role }}
{{- end }}
{{- end }}
