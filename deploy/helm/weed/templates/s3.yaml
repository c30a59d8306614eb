{{- include "weed.defaults" . -}}
{{- if .Values.s3.enabled }}
{{- $own := .Values.s3 }}
{{- $name := printf "%s-s3" (include "weed.name" .) }}
{{- $keys := required "s3.secret is missing: name a Secret with the s3.json of `weed scaffold -config=s3 -output=.`" $own.secret }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels:
    {{- include "weed.labels" (list . "s3") | nindent 4 }}
spec:
  selector: {app: {{ $name }}}
  ports:
    - {name: http, port: 8333, appProtocol: http{{ if $own.tlsSecret }}s{{ end }}}
    {{- if $own.console.enabled }}
    - {name: console, port: 9001, appProtocol: http{{ if $own.tlsSecret }}s{{ end }}}
    {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels:
    {{- include "weed.labels" (list . "s3") | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: {{ $name }}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels:
    {{- include "weed.labels" (list . "s3") | nindent 4 }}
spec:
  replicas: {{ $own.replicas }}
  selector:
    matchLabels: {app: {{ $name }}}
  template:
    metadata:
      {{- include "weed.podMetadata" (list . "s3") | nindent 6 }}
    spec:
      {{- include "weed.pod" . | nindent 6 }}
        - {name: s3-keys, secret: {secretName: {{ quote $keys }}, defaultMode: 0440, items: [{key: s3.json, path: s3.json}]}}
        {{- with $own.tlsSecret }}
        - {name: s3-tls, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
        {{- end }}
      terminationGracePeriodSeconds: 60
      {{- range $key, $value := pick $own "nodeSelector" "tolerations" "affinity" }}
      {{- if $value }}
      {{ $key }}: {{ toJson $value }}
      {{- end }}
      {{- end }}
      # This is only a preference, because an update starts a new pod before it stops an old one.
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: {{ $name }}}
      containers:
        - name: s3
          {{- include "weed.container" . | nindent 10 }}
            - {name: s3-keys, mountPath: /etc/s3-keys, readOnly: true}
            {{- if $own.tlsSecret }}
            - {name: s3-tls, mountPath: /etc/s3-tls, readOnly: true}
            {{- end }}
          env:
            {{- include "weed.environment" . | nindent 12 }}
          args:
            - s3
            - "-ip.bind=::"
            - -master={{ include "weed.masters" . }}
            - -config=/etc/s3-keys/s3.json
            {{- if $own.tlsSecret }}
            - -cert.file=/etc/s3-tls/tls.crt
            - -key.file=/etc/s3-tls/tls.key
            {{- end }}
            {{- with $own.domainName }}
            - -domainName={{ . }}
            {{- end }}
            {{- if $own.console.enabled }}
            - -console.port=9001
            - {{ print "-console.endpoint=" $own.console.endpoint | quote }}
            {{- end }}
            {{- with .Values.trustedProxies }}
            - {{ printf "-trustedProxies=%s" (join "," .) | quote }}
            {{- end }}
            {{- if .Values.metrics.enabled }}
            - -metricsPort=9327
            {{- end }}
            {{- range $own.extraArgs }}
            - {{ quote . }}
            {{- end }}
          ports:
            - {name: http, containerPort: 8333}
            {{- if .Values.metrics.enabled }}
            - {name: metrics, containerPort: 9327}
            {{- end }}
          resources: {{ toJson $own.resources }}
          # A gateway that is cut off from the cluster gets no requests, but a restart would not help it.
          {{- range $probe, $path := dict "livenessProbe" "/healthz" "readinessProbe" "/readyz" }}
          {{ $probe }}:
            httpGet: {path: {{ $path }}, port: http, scheme: HTTP{{ if $own.tlsSecret }}S{{ end }}}
            timeoutSeconds: 5
          {{- end }}
          # New connections arrive until every node and proxy has learned that the pod is stopping.
          lifecycle:
            preStop: {exec: {command: [sleep, "10"]}}
{{- if $own.ingress.enabled }}
{{- $hosts := list (required "s3.ingress.host is missing" $own.ingress.host) }}
{{- with $own.domainName }}{{ $hosts = append $hosts (print "*." .) }}{{ end }}
---
{{ include "weed.ingress" (dict "root" . "component" "s3" "name" $name "hosts" $hosts "values" $own.ingress) }}
{{- end }}
{{- end }}
