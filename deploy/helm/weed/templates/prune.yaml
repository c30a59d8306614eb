{{- include "weed.defaults" . -}}
{{- with .Values.tier.prune }}
{{- if .secretName }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "weed.name" $ }}-prune
  labels:
    {{- include "weed.labels" (list $ "tier") | nindent 4 }}
spec:
  # A CronJob needs a schedule even while it is suspended.
  schedule: {{ .schedule | default "@yearly" | quote }}
  suspend: {{ empty .schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      template:
        metadata:
          {{- include "weed.podMetadata" (list $ "tier") | nindent 10 }}
        spec:
          {{- include "weed.pod" $ | nindent 10 }}
            {{- with $.Values.tier.caSecret }}
            - {name: tier-ca, secret: {secretName: {{ quote . }}, items: [{key: ca.crt, path: ca.crt}]}}
            {{- end }}
          restartPolicy: Never
          # The job runs where the volume servers do, because those nodes reach the store.
          {{- range $key, $value := pick $.Values.volume "nodeSelector" "tolerations" }}
          {{- if $value }}
          {{ $key }}: {{ toJson $value }}
          {{- end }}
          {{- end }}
          containers:
            - name: prune
              {{- include "weed.container" $ | nindent 14 }}
                {{- if $.Values.tier.caSecret }}
                - {name: tier-ca, mountPath: /etc/tier, readOnly: true}
                {{- end }}
              # The later Secret overrides the servers' key.
              envFrom:
                - secretRef: {name: {{ required "tier.prune needs tier.secretName" $.Values.tier.secretName | quote }}}
                - secretRef: {name: {{ quote .secretName }}}
              env:
                {{- include "weed.environment" $ | nindent 16 }}
                {{- if $.Values.tier.caSecret }}
                - {name: WEED_TIER_CA, value: /etc/tier/ca.crt}
                {{- end }}
              args:
                - tier
                - prune
                - -master={{ include "weed.masters" $ }}
                - "-yes"
              resources: {{ toJson .resources }}
{{- end }}
{{- end }}
