{{/*
Adds the values that the release lacks, and must begin every template. With `helm upgrade --reuse-values`, the values of the
earlier chart take the place of values.yaml.
*/}}
{{- define "weed.defaults" -}}
{{- include "weed.fill" (list .Values (.Files.Get "defaults.yaml" | fromYaml)) -}}
{{- end }}

{{/* Gives the first of two maps the keys that only the second has. `resources` is left alone, because users remove it with null. */}}
{{- define "weed.fill" -}}
{{- $map := first . -}}
{{- range $key, $value := omit (last .) "resources" -}}
{{- if not (hasKey $map $key) }}{{ $_ := set $map $key $value }}
{{- else if and (kindIs "map" $value) (kindIs "map" (get $map $key)) }}{{ include "weed.fill" (list (get $map $key) $value) }}
{{- end -}}
{{- end -}}
{{- end }}

{{/* The prefix of all names. As a dependency, the chart leaves the release's bare name to the application. */}}
{{- define "weed.name" -}}
{{- $isDependency := contains "/charts/" .Template.BasePath -}}
{{ .Values.fullnameOverride | default (ternary (printf "%s-%s" .Release.Name (lower .Chart.Name)) .Release.Name $isDependency) }}
{{- end }}

{{/* The labels of an object, from the root context and a component. Selectors use only `app`, because they cannot change. */}}
{{- define "weed.labels" -}}
{{- $root := first . -}}
app.kubernetes.io/name: weed
app.kubernetes.io/instance: {{ quote $root.Release.Name }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* The metadata of a pod, from the same two. */}}
{{- define "weed.podMetadata" -}}
{{- $values := (first .).Values -}}
{{- $own := index $values (last .) -}}
{{- $labels := dict "app" (printf "%s-%s" (include "weed.name" (first .)) (last .)) -}}
{{- $annotations := merge (dict) ($own.podAnnotations | default dict) ($values.podAnnotations | default dict) -}}
{{- if and $values.metrics.enabled (has (last .) (list "master" "volume" "s3")) -}}
{{- $annotations = merge $annotations (dict "prometheus.io/scrape" "true" "prometheus.io/port" "9327") -}}
{{- end -}}
labels:
  {{- merge $labels ($own.podLabels | default dict) ($values.podLabels | default dict) (include "weed.labels" . | fromYaml) | toYaml | nindent 2 }}
{{- with $annotations }}
annotations: {{ toJson . }}
{{- end }}
{{- end }}

{{/* The masters, as flags name them. Kubernetes replaces $(NAMESPACE), so the output fits any namespace. */}}
{{- define "weed.masters" -}}
{{- $name := printf "%s-master" (include "weed.name" .) -}}
{{- range $number := until (int .Values.master.replicas) -}}
{{ if $number }},{{ end }}{{ $name }}-{{ $number }}.{{ $name }}.$(NAMESPACE).svc:9333
{{- end -}}
{{- end }}

{{/* The first of two maps, with the entries of the second in place of its own. */}}
{{- define "weed.overridden" -}}
{{- $map := first . -}}
{{- range $key, $value := last . }}{{ $_ := set $map $key $value }}{{ end -}}
{{ toYaml $map }}
{{- end }}

{{/* What every pod has. The security settings meet the Pod Security standard "restricted". */}}
{{- define "weed.pod" -}}
# Service variables such as WEED_MASTER_PORT would be read as settings.
enableServiceLinks: false
automountServiceAccountToken: false
{{- $context := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- if not .Values.platformAssignsUser }}
{{- range list "runAsUser" "runAsGroup" "fsGroup" }}{{ $_ := set $context . 1000 }}{{ end }}
{{- end }}
securityContext:
  {{- include "weed.overridden" (list $context .Values.podSecurityContext) | nindent 2 }}
{{- with .Values.serviceAccountName }}
serviceAccountName: {{ quote . }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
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
        - configMap: {name: {{ include "weed.name" . }}-security}
  {{- end }}
{{- end }}

{{/* What every container has. It ends in the list of mounts, which the caller continues. */}}
{{- define "weed.container" -}}
{{- $version := printf ":%s" (.Values.image.tag | default .Chart.AppVersion) -}}
{{- with .Values.image.digest }}{{ $version = printf "@%s" . }}{{ end -}}
image: {{ print .Values.image.repository $version | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{- $context := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) }}
securityContext:
  {{- include "weed.overridden" (list $context .Values.securityContext) | nindent 2 }}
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
{{- if $.Values.tokens.publicUploads }}
- {name: WEED_JWT_SIGNING_PUBLIC_UPLOADS, value: "true"}
{{- end }}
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

{{/* The URL of the Ingress, if there is one. */}}
{{- define "weed.ingressURL" -}}
{{- with .Values.ingress }}{{ if .enabled }}http{{ if .tlsSecret }}s{{ end }}://{{ .host }}{{ end }}{{ end -}}
{{- end }}

{{/* An Ingress that leads `hosts` to the Service `name`. It also takes `root`, `component` and its own `values`. */}}
{{- define "weed.ingress" -}}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ .name }}
  labels:
    {{- include "weed.labels" (list .root .component) | nindent 4 }}
  {{- with .values.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  {{- with .values.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with .values.tlsSecret }}
  tls:
    - {hosts: {{ toJson $.hosts }}, secretName: {{ quote . }}}
  {{- end }}
  rules:
    {{- range .hosts }}
    - host: {{ quote . }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service: {name: {{ $.name }}, port: {name: http}}
    {{- end }}
{{- end }}
