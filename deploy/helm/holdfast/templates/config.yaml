apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "holdfast.name" . }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
  annotations:
    # The charts up to 0.9.0 lack this, and an upgrade from them requires compatibility_level 8.
    holdfast/level-optional: "true"
data:
  holdfast.conf: |
    {{- include "holdfast.config" . | nindent 4 }}
{{- with .Values.secrets }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "holdfast.name" $ }}
  labels: {{- include "holdfast.labels" $ | nindent 4 }}
data:
  {{- range $file, $content := . }}
  {{- if not (kindIs "string" $content) }}
  {{- fail (printf "secrets.%s must be a string; quote it" $file) }}
  {{- end }}
  {{ quote $file }}: {{ b64enc $content | quote }}
  {{- end }}
{{- end }}
