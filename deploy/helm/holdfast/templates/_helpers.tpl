{{/* Short enough for a StatefulSet's name with its role and revision hash. */}}
{{- define "holdfast.name" -}}
{{- ternary .Release.Name (printf "%s-holdfast" .Release.Name) (contains "holdfast" .Release.Name) | trunc 44 | trimSuffix "-" -}}
{{- end }}

{{- define "holdfast.labels" -}}
app.kubernetes.io/name: holdfast
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "holdfast.checkValues" -}}
{{- $_ := required "config.server.name is required" .Values.config.server.name }}
{{- if eq .Values.config.engine.kind "cassandra" }}
{{- $_ = required "config.cassandra.contact_points is required" .Values.config.cassandra.contact_points }}
{{- else if eq .Values.config.engine.kind "postgresql" }}
{{- $_ = required "config.postgresql.connection is required" (dig "postgresql" "connection" "" .Values.config) }}
{{- else }}
{{- fail "config.engine.kind must be cassandra or postgresql, or each pod would have different mail" }}
{{- end }}
{{- if eq .Values.config.content.store "s3" }}
{{- $_ = required "config.s3.endpoint is required" .Values.config.s3.endpoint }}
{{- $_ = required "config.s3.bucket is required" .Values.config.s3.bucket }}
{{- end }}
{{- range $role, $_ := .Values.roles }}
{{- if not (has $role (list "front" "worker" "both")) }}
{{- fail (printf "roles.%s is not front, worker or both" $role) }}
{{- end }}
{{- end }}
{{- $roles := .Values.roles }}
{{- if and (dig "front" "replicas" 0 $roles) (not (dig "worker" "replicas" 0 $roles)) (not (dig "both" "replicas" 0 $roles)) }}
{{- fail "front nodes require roles.worker or roles.both for the background work" }}
{{- end }}
{{- end }}

{{/* The listeners of the load balancer, and those that only the Ingress needs. */}}
{{- define "holdfast.listeners" -}}
{{- $all := deepCopy .Values.listeners }}
{{- if .Values.ingress.jmapHost }}
{{- $_ := merge $all (dict "jmap" (dict "section" "jmap" "key" "listen_tls" "container" 2443)) }}
{{- end }}
{{- if .Values.ingress.selfServiceHost }}
{{- $_ := merge $all (dict "self-service" (dict "section" "admin" "key" "self_service_listen_tls" "container" 8444)) }}
{{- end }}
{{- toYaml $all }}
{{- end }}

{{/* holdfast.conf: the values' settings, the Service's ports for clients, the certificate and the listeners. */}}
{{- define "holdfast.config" -}}
{{- include "holdfast.checkValues" . }}
{{- $defaults := dict "tls" (dict "check_interval" "1 min") "autoconfig" (dict "standard_ports" true) }}
{{- $configMap := lookup "v1" "ConfigMap" .Release.Namespace (include "holdfast.name" .) }}
{{- $installed := dig "data" "holdfast.conf" "" $configMap | fromYaml }}
{{- /* Pods of release 0.9.0 read this ConfigMap too. Without the level, they would erase all but one day of the vault. */}}
{{- $level := get .Values.config "compatibility_level" | default (get $installed "compatibility_level") }}
{{- $requiresLevel := and $configMap (not (dig "metadata" "annotations" "holdfast/level-optional" "" $configMap)) }}
{{- if and (or $level $requiresLevel) (ne (toString $level) "8") }}
{{- fail "This release has only the defaults of compatibility level 8. Check what they change for this site (see the release notes), then set config.compatibility_level to 8 and keep it." }}
{{- end }}
{{- /* A new installation gets the quota warnings of `holdfastctl init`, which the preset pop3-multi-dc refuses. An upgrade keeps those that it finds. */}}
{{- if ne (dig "consistency" "preset" "" .Values.config) "pop3-multi-dc" }}
{{- with ternary (dict "thresholds" (list 80 95)) (get $installed "quota_warning") .Release.IsInstall }}
{{- $_ := set $defaults "quota_warning" . }}
{{- end }}
{{- end }}
{{- range .Values.listeners }}
{{- if and (eq .section "jmap") (eq .key "listen_tls") }}
{{- $port := ternary "" (printf ":%d" (int .port)) (eq (int .port) 443) }}
{{- $_ := set $defaults "jmap" (dict "url" (printf "https://%s%s" $.Values.config.server.name $port)) }}
{{- end }}
{{- end }}
{{- /* "*" binds both address families. A listen setting in the values wins. */}}
{{- $_ := set $defaults "admin" (dict "listen_tls" "*:8443") }}
{{- range include "holdfast.listeners" . | fromYaml }}
{{- $_ := mergeOverwrite $defaults (dict .section (dict .key (printf "*:%d" (int .container)))) }}
{{- end }}
{{- with .Values.ingress.jmapHost }}
{{- $_ := mergeOverwrite $defaults (dict "jmap" (dict "url" (printf "https://%s" .))) }}
{{- end }}
{{- $config := mergeOverwrite $defaults (deepCopy .Values.config) (dict
      "tls" (dict "certificate" "/etc/holdfast/tls/fullchain.pem" "key" "/etc/holdfast/tls/privkey.pem")) }}
{{- if $level }}
{{- $_ := set $config "compatibility_level" 8 }}
{{- end }}
{{- if eq $config.engine.kind "postgresql" }}
{{- $config = omit $config "cassandra" "consistency" }}
{{- end }}
{{- toYaml $config }}
{{- end }}

{{/* What the pods of the nodes and of the schema Job have in common. */}}
{{- define "holdfast.pod" -}}
{{- with .Values.serviceAccountName }}
serviceAccountName: {{ . | quote }}
{{- end }}
automountServiceAccountToken: false
enableServiceLinks: false
imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
securityContext:
  runAsNonRoot: true
  runAsUser: 2525
  runAsGroup: 2525
  fsGroup: 2525
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
volumes:
  - name: tmp
    emptyDir: {}
  - name: etc
    projected:
      defaultMode: 288 # 0440
      sources:
        - configMap:
            name: {{ include "holdfast.name" . }}
        - secret:
            name: {{ required "tlsSecret is required" .Values.tlsSecret | quote }}
            items:
              - {key: tls.crt, path: tls/fullchain.pem}
              - {key: tls.key, path: tls/privkey.pem}
        {{- with .Values.existingSecret }}
        - secret:
            name: {{ . | quote }}
        {{- end }}
        {{- if .Values.secrets }}
        - secret:
            name: {{ include "holdfast.name" . }}
        {{- end }}
  {{- with .Values.extraVolumes }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

{{- define "holdfast.mounts" -}}
- {name: etc, mountPath: /etc/holdfast, readOnly: true}
- {name: tmp, mountPath: /tmp}
{{- with .Values.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "holdfast.container" -}}
image: "{{ required "image.repository is required" .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}
