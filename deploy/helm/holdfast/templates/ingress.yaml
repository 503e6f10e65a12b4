{{- $name := include "holdfast.name" . }}
{{- $hosts := dict }}
{{- range $listener, $host := dict "jmap" .Values.ingress.jmapHost "self-service" .Values.ingress.selfServiceHost }}
{{- if $host }}
{{- $_ := set $hosts $listener $host }}
{{- end }}
{{- end }}
{{- if $hosts }}
{{- if ne (len (values $hosts | uniq)) (len $hosts) }}
{{- fail "ingress.jmapHost and ingress.selfServiceHost must differ" }}
{{- end }}
{{- $listeners := include "holdfast.listeners" . | fromYaml }}
# A Service of its own, so that the load balancer does not publish these ports too.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-web
  labels: {{- include "holdfast.labels" . | nindent 4 }}
  annotations: {{ toJson (.Values.ingress.serviceAnnotations | default dict) }}
spec:
  selector: {{- include "holdfast.labels" . | nindent 4 }}
    holdfast/serves-mail: "true"
  ports:
    {{- range $listener, $_ := $hosts }}
    - {name: {{ $listener }}, port: {{ (get $listeners $listener).container }}, targetPort: {{ $listener }}, appProtocol: https}
    {{- end }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
  annotations: {{ toJson .Values.ingress.annotations }}
spec:
  {{- with .Values.ingress.className }}
  ingressClassName: {{ . | quote }}
  {{- end }}
  tls:
    - secretName: {{ .Values.ingress.tlsSecret | default .Values.tlsSecret | quote }}
      hosts: {{ values $hosts | sortAlpha | toJson }}
  rules:
    {{- range $listener, $host := $hosts }}
    - host: {{ $host | quote }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service: {name: {{ $name }}-web, port: {name: {{ $listener }}}}
    {{- end }}
{{- end }}
