{{- include "weed.defaults" . -}}
{{- if .Values.mirror.peer }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "weed.name" . }}-mirror
  labels:
    {{- include "weed.labels" (list . "mirror") | nindent 4 }}
spec:
  selector:
    matchLabels: {app: {{ include "weed.name" . }}-mirror}
  template:
    metadata:
      {{- include "weed.podMetadata" (list . "mirror") | nindent 6 }}
    spec:
      {{- include "weed.pod" . | nindent 6 }}
      {{- range $key, $value := pick .Values.mirror "nodeSelector" "tolerations" "affinity" }}
      {{- if $value }}
      {{ $key }}: {{ toJson $value }}
      {{- end }}
      {{- end }}
      containers:
        - name: mirror
          {{- include "weed.container" . | nindent 10 }}
          env:
            {{- include "weed.environment" . | nindent 12 }}
          args:
            - mirror
            - run
            - -master={{ include "weed.masters" . }}
            - {{ print "-peer=" .Values.mirror.peer | quote }}
            - -limitMBps={{ int .Values.mirror.limitMBps }}
            - -keepDeleted={{ .Values.mirror.keepDeleted }}
          resources: {{ toJson .Values.mirror.resources }}
{{- end }}
