{{- include "weed.defaults" . -}}
{{- if .Values.ingress.enabled }}
{{- $name := printf "%s-public" (include "weed.name" .) }}
{{- $host := required "ingress.host is missing" .Values.ingress.host }}
{{- if and .Values.tokens.publicUploads (not .Values.trustedProxies) }}
{{- fail "an Ingress with tokens.publicUploads needs trustedProxies, or the white list would admit all its clients" }}
{{- end }}
# Any volume server that is ready serves any file.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels:
    {{- include "weed.labels" (list . "volume") | nindent 4 }}
spec:
  selector: {app: {{ include "weed.name" . }}-volume}
  ports:
    - {name: http, port: 8080, targetPort: {{ if .Values.tokens.publicUploads }}http{{ else }}public{{ end }}}
---
{{ include "weed.ingress" (dict "root" . "component" "volume" "name" $name "hosts" (list $host) "values" .Values.ingress) }}
{{- end }}
