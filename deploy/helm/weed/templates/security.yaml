{{- include "weed.defaults" . -}}
{{- if .Values.tls.secret }}
{{- $authority := "ca = \"/etc/seaweedfs/ca.crt\"" }}
{{- $identity := "cert = \"/etc/seaweedfs/tls.crt\"\nkey = \"/etc/seaweedfs/tls.key\"" }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "weed.name" . }}-security
  labels:
    {{- include "weed.labels" (list . "security") | nindent 4 }}
data:
  # The HTTP ports do not require a client certificate, because the kubelet's probes have none. The white list guards them.
  security.toml: |
    [tls]
    mode = {{ quote .Values.tls.mode }}

    [grpc]
    {{ $authority }}

    [https.client]
    enabled = true
    {{ $authority }}
    {{- $identity | nindent 4 }}
    {{- range list "grpc.client" "grpc.master" "grpc.volume" "https.master" "https.volume" }}

    [{{ . }}]
    {{- $identity | nindent 4 }}
    {{- end }}
{{- end }}
