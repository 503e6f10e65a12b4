{{- define "holdfast.schemaPod" -}}
{{ include "holdfast.pod" . | trim }}
restartPolicy: Never
containers:
  - name: schema
    {{- include "holdfast.container" . | nindent 4 }}
    command: [holdfastctl, schema, create]
    env: {{ toJson .Values.env }}
    resources: {{ toJson .Values.schemaResources }}
    volumeMounts: {{- include "holdfast.mounts" . | nindent 6 }}
{{- end }}

{{- if .Values.createSchema }}
# Not a hook: one before the installation would lack the ConfigMap, and one after it would deadlock `helm install --wait`.
# The nodes exit and restart until the tables exist. A Job cannot be changed, so other values give it another name.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "holdfast.name" . }}-schema-{{ cat (include "holdfast.schemaPod" .) (include "holdfast.config" .) | sha256sum | trunc 8 }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
spec:
  backoffLimit: 10
  template:
    spec: {{- include "holdfast.schemaPod" . | nindent 6 }}
{{- end }}
