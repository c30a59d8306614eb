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
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}
  labels:
    {{- include "weed.labels" (list . "volume") | nindent 4 }}
  {{- with .Values.ingress.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  {{- with .Values.ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with .Values.ingress.tlsSecret }}
  tls:
    - {hosts: [{{ quote $host }}], secretName: {{ quote . }}}
  {{- end }}
  rules:
    - host: {{ quote $host }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service: {name: {{ $name }}, port: {name: http}}
{{- end }}
