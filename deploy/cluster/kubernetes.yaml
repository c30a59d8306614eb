# Three masters and three volume servers, each on a node of its own. Before `kubectl apply -f`, set the image (built from
# deploy/Containerfile), the storage sizes, and -whiteList, which must contain the pod network.
#     kubectl exec weed-master-0 -- weed cluster status
# The servers advertise names that only pods can resolve. From outside, forward two ports; any volume server serves any file:
#     kubectl port-forward weed-master-0 9333 &
#     kubectl port-forward weed-volume-0 8080 &
#     curl -F file=@README.md http://127.0.0.1:9333/submit
#     curl http://127.0.0.1:8080/<fid>
---
apiVersion: v1
kind: Service
metadata:
  name: weed-master
spec:
  clusterIP: None
  # Servers must find each other before they can be ready.
  publishNotReadyAddresses: true
  selector: {app: weed-master}
  ports:
    - {name: http, port: 9333}
    - {name: grpc, port: 19333}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: weed-master
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: weed-master}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: weed-master
spec:
  serviceName: weed-master
  replicas: 3
  # The first master is not ready until the others run.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: weed-master}
  template:
    metadata:
      labels: {app: weed-master}
    spec:
      # Service variables such as WEED_MASTER_PORT would be read as settings.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext: {runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000, fsGroupChangePolicy: OnRootMismatch}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: weed-master}
      containers:
        - name: master
          image: weed:0.3.0
          args:
            - master
            - -ip=$(POD).weed-master.$(NAMESPACE).svc
            - -ip.bind=0.0.0.0
            - -whiteList=10.0.0.0/8,127.0.0.1
            - -guard.enforce=true
            - -peers=weed-master-0.weed-master.$(NAMESPACE).svc:9333,weed-master-1.weed-master.$(NAMESPACE).svc:9333,weed-master-2.weed-master.$(NAMESPACE).svc:9333
            - -defaultReplication=001
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
          ports:
            - {name: http, containerPort: 9333}
            - {name: grpc, containerPort: 19333}
          startupProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 5
            failureThreshold: 60
          # A restart does not bring back a quorum, so liveness does not depend on one.
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 5
            timeoutSeconds: 5
          volumeMounts:
            - {name: data, mountPath: /data}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 1Gi}
---
apiVersion: v1
kind: Service
metadata:
  name: weed-volume
spec:
  clusterIP: None
  # Servers must find each other before they can be ready.
  publishNotReadyAddresses: true
  selector: {app: weed-volume}
  ports:
    - {name: http, port: 8080}
    - {name: grpc, port: 18080}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: weed-volume
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: weed-volume}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: weed-volume
spec:
  serviceName: weed-volume
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: weed-volume}
  template:
    metadata:
      labels: {app: weed-volume}
    spec:
      # Service variables such as WEED_MASTER_PORT would be read as settings.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext: {runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000, fsGroupChangePolicy: OnRootMismatch}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: weed-volume}
      containers:
        - name: volume
          image: weed:0.3.0
          args:
            - volume
            - -ip=$(POD).weed-volume.$(NAMESPACE).svc
            - -ip.bind=0.0.0.0
            - -whiteList=10.0.0.0/8,127.0.0.1
            - -readDeleted=writers
            - -mserver=weed-master-0.weed-master.$(NAMESPACE).svc:9333,weed-master-1.weed-master.$(NAMESPACE).svc:9333,weed-master-2.weed-master.$(NAMESPACE).svc:9333
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
          ports:
            - {name: http, containerPort: 8080}
            - {name: grpc, containerPort: 18080}
          startupProbe:
            tcpSocket: {port: http}
            periodSeconds: 5
            failureThreshold: 360
          # A restart does not bring back a master, so liveness does not depend on one.
          livenessProbe:
            tcpSocket: {port: http}
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 5
            timeoutSeconds: 5
          volumeMounts:
            - {name: data, mountPath: /data}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 100Gi}
