# Three servers, each on a node of its own. docs/containers.md says how to start and use them.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: chorus
spec:
  replicas: 3
  serviceName: chorus-peers
  # After an outage all servers must start, since none is ready alone. An update still replaces one at a time.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: {app.kubernetes.io/name: chorus}
  template:
    metadata:
      labels: {app.kubernetes.io/name: chorus}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 20
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: chorus}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: chorus}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        # Otherwise each start would open the peer's private key to the group, and the peer would refuse it.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: peer
          image: chorus # replace this by the name under which you have pushed the image
          args:
            - run
            - --name=$(POD)
            # chorus-0 creates the ring. The others wait for the token in the Secret chorus-join.
            - --first=chorus-0
            - --join=@/var/lib/chorus-join/token
            - --announce=/dns/$(POD).chorus-peers/tcp/4747
            - --profile=lan
            - --probes=0.0.0.0:4781
            - --http=0.0.0.0:4780
            - --http-token=member=/var/lib/chorus-http/token
            - --http-host=chorus
            - --http-host=chorus.$(NAMESPACE)
            - --http-host=chorus.$(NAMESPACE).svc
            - --http-host=chorus.$(NAMESPACE).svc.cluster.local
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            # The root of the volume belongs to Kubernetes.
            - {name: PEER_HOME, value: /var/lib/chorus/home}
          ports:
            - {name: peers, containerPort: 4747, protocol: TCP}
            - {name: peers-quic, containerPort: 4747, protocol: UDP}
            - {name: http, containerPort: 4780}
            - {name: probes, containerPort: 4781}
          livenessProbe:
            httpGet: {path: /livez, port: probes}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: probes}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests: {cpu: 500m, memory: 1Gi}
            limits: {memory: 4Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/chorus}
            - {name: join, mountPath: /var/lib/chorus-join, readOnly: true}
            - {name: http, mountPath: /var/lib/chorus-http, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: join
          secret: {secretName: chorus-join, optional: true, defaultMode: 0440}
        - name: http
          secret: {secretName: chorus-http, defaultMode: 0440}
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
---
# The names by which the servers find each other. A server needs the others before it is ready.
apiVersion: v1
kind: Service
metadata:
  name: chorus-peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: chorus}
  ports:
    - {name: peers, port: 4747, protocol: TCP}
    - {name: peers-quic, port: 4747, protocol: UDP}
---
# The HTTP API, at the servers that are ready.
apiVersion: v1
kind: Service
metadata:
  name: chorus
spec:
  selector: {app.kubernetes.io/name: chorus}
  ports:
    - {name: http, port: 4780}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: chorus
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: chorus}
