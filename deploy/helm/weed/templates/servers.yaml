{{- include "weed.defaults" . -}}
{{- $copies := 1 }}
{{- range splitList "" .Values.replication }}{{ $copies = add $copies (atoi .) }}{{ end }}
{{- if gt (int $copies) (int .Values.volume.replicas) }}
{{- fail (printf "replication %s needs %d volume servers: raise volume.replicas, or choose another replication" .Values.replication $copies) }}
{{- end }}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,44}$" (include "weed.name" .)) }}
{{- fail "the release name, or fullnameOverride, becomes part of host names: use at most 45 letters, digits and hyphens, beginning with a letter" }}
{{- end }}
{{- if and .Values.tokens.publicUploads (not (and .Values.tokens.secret .Values.tokens.enforce)) }}
{{- fail "tokens.publicUploads needs tokens.secret, and tokens.enforce=true" }}
{{- end }}
# Applications use this name, which leads only to masters that are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "weed.name" . | quote }}
  labels:
    {{- include "weed.labels" (list . "master") | nindent 4 }}
spec:
  clusterIP: None
  selector: {app: {{ include "weed.name" . }}-master}
  ports:
    - {name: http, port: 9333}
    - {name: grpc, port: 19333}
{{- range $role, $port := dict "master" 9333 "volume" 8080 }}
{{- $name := printf "%s-%s" (include "weed.name" $) $role }}
{{- $own := index $.Values $role }}
{{- $isMaster := eq $role "master" }}
{{- $hasPublicPort := and (not $isMaster) $.Values.ingress.enabled (not $.Values.tokens.publicUploads) }}
{{- $disks := $own.disks | default (list (dict "name" "data" "size" $own.size "storageClass" $own.storageClass)) }}
{{- $paths := list }}
{{- $types := list }}
{{- range $index, $disk := $disks }}
{{- $paths = append $paths (ternary "/data" (printf "/disks/%s" $disk.name) (eq $index 0)) }}
{{- $types = append $types ($disk.type | default "hdd") }}
{{- end }}
{{- /* A port that only accepts TLS besides plaintext is probed without it. */}}
{{- $scheme := ternary "HTTPS" "HTTP" (and (not (empty $.Values.tls.secret)) (ne $.Values.tls.mode "allow")) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels:
    {{- include "weed.labels" (list $ $role) | nindent 4 }}
spec:
  clusterIP: None
  # Servers must find each other before they can be ready.
  publishNotReadyAddresses: true
  selector: {app: {{ $name }}}
  ports:
    - {name: http, port: {{ $port }}}
    - {name: grpc, port: {{ add $port 10000 }}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels:
    {{- include "weed.labels" (list $ $role) | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: {{ $name }}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels:
    {{- include "weed.labels" (list $ $role) | nindent 4 }}
spec:
  serviceName: {{ $name }}
  replicas: {{ $own.replicas }}
  # The first server is not ready until the others run.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: {{ $name }}}
  template:
    metadata:
      {{- include "weed.podMetadata" (list $ $role) | nindent 6 }}
    spec:
      {{- include "weed.pod" $ | nindent 6 }}
        {{- $storeCA := ternary "" $.Values.tier.caSecret $isMaster }}
        {{- with $storeCA }}
        - {name: tier-ca, secret: {secretName: {{ quote . }}, items: [{key: ca.crt, path: ca.crt}]}}
        {{- end }}
      terminationGracePeriodSeconds: 60
      {{- with $own.nodeSelector }}
      nodeSelector: {{ toJson . }}
      {{- end }}
      {{- with $own.tolerations }}
      tolerations: {{ toJson . }}
      {{- end }}
      {{- $affinity := deepCopy ($own.affinity | default dict) }}
      {{- if ne $.Values.spread.nodes "none" }}
      {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (dict "app" $name)) }}
      {{- if eq $.Values.spread.nodes "preferred" }}{{ $term = dict "weight" 100 "podAffinityTerm" $term }}{{ end }}
      {{- $key := printf "%sDuringSchedulingIgnoredDuringExecution" $.Values.spread.nodes }}
      {{- $apart := $affinity.podAntiAffinity | default dict }}
      {{- $_ := set $affinity "podAntiAffinity" (set $apart $key (append (get $apart $key | default list) $term)) }}
      {{- end }}
      {{- with $affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- if ne $.Values.spread.zones "none" }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ ternary "DoNotSchedule" "ScheduleAnyway" (eq $.Values.spread.zones "required") }}
          labelSelector:
            matchLabels: {app: {{ $name }}}
      {{- end }}
      containers:
        - name: {{ $role }}
          {{- include "weed.container" $ | nindent 10 }}
            {{- range $index, $disk := $disks }}
            - {name: {{ quote $disk.name }}, mountPath: {{ index $paths $index }}}
            {{- end }}
            {{- if $storeCA }}
            - {name: tier-ca, mountPath: /etc/tier, readOnly: true}
            {{- end }}
          {{- if and (not $isMaster) $.Values.tier.secretName }}
          envFrom:
            - secretRef: {name: {{ quote $.Values.tier.secretName }}}
          {{- end }}
          env:
            {{- include "weed.environment" $ | nindent 12 }}
            {{- if $storeCA }}
            - {name: WEED_TIER_CA, value: /etc/tier/ca.crt}
            {{- end }}
            {{- if and (not $isMaster) (ne $.Values.spread.nodes "required") }}
            - name: NODE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            {{- end }}
            {{- if $own.rackFromZone }}
            - name: ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            {{- end }}
          args:
            - {{ $role }}
            - -ip=$(POD).{{ $name }}.$(NAMESPACE).svc
            - "-ip.bind=::"
            - -whiteList={{ join "," $.Values.whiteList }},127.0.0.1,::1
            {{- with $.Values.trustedProxies }}
            - {{ printf "-trustedProxies=%s" (join "," .) | quote }}
            {{- end }}
            {{- if $isMaster }}
            - -guard.enforce=true
            {{- $service := include "weed.name" $ }}
            - -allowedHosts={{ $service }},{{ $service }}.$(NAMESPACE),{{ $service }}.$(NAMESPACE).svc,{{ $service }}.$(NAMESPACE).svc.cluster.local
            - -peers={{ include "weed.masters" $ }}
            - -defaultReplication={{ $.Values.replication }}
            {{- else }}
            - -readDeleted=writers
            - -mserver={{ include "weed.masters" $ }}
            {{- with $own.dataCenter }}
            - {{ printf "-dataCenter=%s" . | quote }}
            {{- end }}
            {{- with $own.publicUrl | default (include "weed.ingressURL" $) }}
            - {{ printf "-publicUrl=%s" . | quote }}
            {{- end }}
            {{- if $hasPublicPort }}
            - -port.public=8081
            {{- end }}
            {{- if gt (len $paths) 1 }}
            - -dir={{ join "," $paths }}
            {{- end }}
            {{- if without $types "hdd" }}
            - -disk={{ join "," $types }}
            {{- end }}
            {{- if ne $.Values.spread.nodes "required" }}
            - -hostId=$(NODE)
            {{- end }}
            {{- if $own.rackFromZone }}
            - -rack=$(ZONE)
            {{- end }}
            {{- end }}
            {{- if $.Values.metrics.enabled }}
            - -metricsPort=9327
            {{- end }}
            {{- range $own.extraArgs }}
            - {{ quote . }}
            {{- end }}
          ports:
            - {name: http, containerPort: {{ $port }}}
            - {name: grpc, containerPort: {{ add $port 10000 }}}
            {{- if $hasPublicPort }}
            - {name: public, containerPort: 8081}
            {{- end }}
            {{- if $.Values.metrics.enabled }}
            - {name: metrics, containerPort: 9327}
            {{- end }}
          resources: {{ toJson $own.resources }}
          {{- if $own.stopped }}
          command: [sh, -c, "trap exit TERM; sleep infinity & wait"]
          {{- else }}
          {{- $alive := ternary (printf "httpGet: {path: /healthz, port: http, scheme: %s}" $scheme) "tcpSocket: {port: http}" $isMaster }}
          startupProbe:
            {{ $alive }}
            periodSeconds: 5
            failureThreshold: {{ ternary 60 360 $isMaster }}
          # A restart brings back neither a quorum nor a disk, so liveness does not depend on them.
          livenessProbe:
            {{ $alive }}
            timeoutSeconds: 5
          readinessProbe:
            # An update stops at the first server that cannot join the cluster.
            httpGet: {path: {{ ternary "/readyz" (print "/readyz?joined=true" (ternary "&complete=true" "" (gt (int $.Values.volume.replicas) 1))) $isMaster | quote }}, port: http, scheme: {{ $scheme }}}
            # Updates and evictions both wait for this, so the others can resolve this pod before the next one stops.
            initialDelaySeconds: {{ $.Values.readyAfterSeconds }}
            periodSeconds: 5
            timeoutSeconds: 5
          {{- end }}
  volumeClaimTemplates:
    {{- range $disks }}
    - metadata:
        name: {{ quote .name }}
      spec:
        {{- include "weed.claim" . | nindent 8 }}
    {{- end }}
{{- end }}
