{{- include "weed.defaults" . -}}
{{- if .Values.backup.enabled }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ include "weed.name" . }}-backup
  labels:
    {{- include "weed.labels" (list . "backup") | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep}
spec:
  {{- include "weed.claim" .Values.backup | nindent 2 }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "weed.name" . }}-backup
  labels:
    {{- include "weed.labels" (list . "backup") | nindent 4 }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # Another attempt continues where the last one has stopped.
      backoffLimit: 2
      template:
        metadata:
          {{- include "weed.podMetadata" (list . "backup") | nindent 10 }}
        spec:
          {{- include "weed.pod" . | nindent 10 }}
            - name: backup
              persistentVolumeClaim: {claimName: {{ include "weed.name" . }}-backup}
          restartPolicy: Never
          {{- range $key, $value := pick .Values.backup "nodeSelector" "tolerations" "affinity" }}
          {{- if $value }}
          {{ $key }}: {{ toJson $value }}
          {{- end }}
          {{- end }}
          containers:
            - name: backup
              {{- include "weed.container" . | nindent 14 }}
                - {name: backup, mountPath: /data}
              env:
                {{- include "weed.environment" . | nindent 16 }}
              args:
                - backup
                - -master={{ include "weed.masters" . }}
                - -dir=/data/backup
                - -generations={{ .Values.backup.generations }}
              resources: {{ toJson .Values.backup.resources }}
{{- end }}
