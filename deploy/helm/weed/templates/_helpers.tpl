{{/* The masters, as flags name them. Kubernetes replaces $(NAMESPACE), so the output fits any namespace. */}}
{{- define "weed.masters" -}}
{{- $name := printf "%s-master" .Release.Name -}}
{{- range $number := until (int .Values.master.replicas) -}}
{{ if $number }},{{ end }}{{ $name }}-{{ $number }}.{{ $name }}.$(NAMESPACE).svc:9333
{{- end -}}
{{- end }}

{{/* What every pod has. The security settings meet the Pod Security standard "restricted". */}}
{{- define "weed.pod" -}}
# Service variables such as WEED_MASTER_PORT would be read as settings.
enableServiceLinks: false
automountServiceAccountToken: false
securityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
volumes:
  - {name: temporary, emptyDir: {}}
  {{- if .Values.tls.secret }}
  - name: security
    projected:
      defaultMode: 0440
      sources:
        - secret: {name: {{ quote .Values.tls.secret }}}
        - configMap: {name: {{ .Release.Name }}-security}
  {{- end }}
{{- end }}

{{/* What every container has. It ends in the list of mounts, which the caller continues. */}}
{{- define "weed.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
volumeMounts:
  - {name: temporary, mountPath: /tmp}
  {{- if .Values.tls.secret }}
  - {name: security, mountPath: /etc/seaweedfs, readOnly: true}
  {{- end }}
{{- end }}

{{- define "weed.environment" -}}
- name: POD
  valueFrom: {fieldRef: {fieldPath: metadata.name}}
- name: NAMESPACE
  valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
{{- with .Values.tokens.secret }}
- name: WEED_JWT_SIGNING_KEY
  valueFrom: {secretKeyRef: {name: {{ quote . }}, key: key}}
- {name: WEED_JWT_SIGNING_ENFORCE, value: {{ quote $.Values.tokens.enforce }}}
{{- end }}
{{- range .Values.extraEnv }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{/* The specification of a claim, from values with `size` and `storageClass`. */}}
{{- define "weed.claim" -}}
accessModes: [ReadWriteOnce]
{{- with .storageClass }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests: {storage: {{ .size }}}
{{- end }}
