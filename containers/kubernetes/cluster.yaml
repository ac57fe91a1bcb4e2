apiVersion: v1
kind: Service
metadata:
  name: ringlock
spec:
  clusterIP: None
  # A pod becomes ready only after it has found the others, so their names must resolve before that.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: ringlock
  ports:
    - {name: ring, protocol: UDP, port: 5500}
    - {name: agents, protocol: TCP, port: 5600}
---
# Applications take locks at http://ringlock-web:7081. Any pod can answer any request of a session.
apiVersion: v1
kind: Service
metadata:
  name: ringlock-web
  labels:
    app.kubernetes.io/name: ringlock
spec:
  selector:
    app.kubernetes.io/name: ringlock
  ports:
    - {name: locks, port: 7081, targetPort: locks}
    - {name: metrics, port: 7080, targetPort: metrics}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: ringlock
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: ringlock
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: ringlock
spec:
  serviceName: ringlock
  replicas: 3
  # No pod becomes ready alone, so none may wait for the one before it.
  podManagementPolicy: Parallel
  # A rolling update of parallel pods would stop one while another is down, because it ignores the disruption budget.
  # The updater of updater.yaml replaces the pods instead.
  updateStrategy:
    type: OnDelete
  selector:
    matchLabels:
      app.kubernetes.io/name: ringlock
  template:
    metadata:
      labels:
        app.kubernetes.io/name: ringlock
      annotations:
        kubectl.kubernetes.io/default-container: lockd
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      affinity:
        podAntiAffinity:
          # Two pods on one machine would fail together. Remove this rule for a trial on a single machine.
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: ringlock
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: lockd
          image: ringlock
          imagePullPolicy: IfNotPresent
          command: [lockd, --auto-init]
          ports:
            - {name: ring, protocol: UDP, containerPort: 5500}
            - {name: agents, protocol: TCP, containerPort: 5600}
          # There is no CPU limit, because a node that is throttled holds up the whole ring.
          resources:
            requests: {cpu: 250m, memory: 128Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          # A restart does not restore quorum, so these two probes only ask whether the daemon answers.
          startupProbe:
            exec: {command: [lockctl, status]}
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 60
          livenessProbe:
            exec: {command: [lockctl, status]}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          # A pod without a vote is not ready. Otherwise a drain or an update would stop a second pod, and lose the quorum.
          # Nor is a pod ready before the rule exists that lets lockd-web act for the callers in its file. The probe adds it.
          readinessProbe:
            exec:
              command:
                - sh
                - -c
                - |
                  lockctl ready && status=$(lockctl --json status) || exit
                  case $status in
                    *'"voter":true'*) ;;
                    *) echo "this pod has no vote; run: lockctl members"; exit 1;;
                  esac
                  case $(lockctl --json rules) in
                    *'"who":"user:10002","what":"administer","name":"caller:*"'*) ;;
                    *) lockctl rules add allow user:10002 administer 'caller:*';;
                  esac
            periodSeconds: 2
            timeoutSeconds: 5
          # Both containers keep serving until the Service has stopped sending new connections to this pod.
          lifecycle:
            preStop:
              exec: {command: [sleep, "5"]}
          volumeMounts:
            - {name: config, mountPath: /etc/lockd, readOnly: true}
            - {name: state, mountPath: /var/lib/lockd}
            - {name: socket, mountPath: /run/lockd}
        - name: web
          image: ringlock
          imagePullPolicy: IfNotPresent
          command:
            - lockd-web
            - --listen=0.0.0.0:7080
            - --token-file=/etc/lockd/metrics-token
            - --lock-listen=0.0.0.0:7081
            - --callers=/etc/lockd/callers
          ports:
            - {name: metrics, containerPort: 7080}
            - {name: locks, containerPort: 7081}
          resources:
            requests: {cpu: 50m, memory: 64Mi}
          securityContext:
            # The daemon's user could change the members, rules and keys. The pod's fsGroup gives access to the socket.
            runAsUser: 10002
            runAsGroup: 10002
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          livenessProbe:
            httpGet: {path: /health, port: locks}
            periodSeconds: 10
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /health, port: locks}
            periodSeconds: 2
            timeoutSeconds: 5
          lifecycle:
            preStop:
              exec: {command: [sleep, "5"]}
          volumeMounts:
            - {name: web, mountPath: /etc/lockd, readOnly: true}
            # Otherwise this user could replace the socket, or the lock table that the daemon saves beside it.
            - {name: socket, mountPath: /run/lockd, readOnly: true}
      volumes:
        - name: web
          secret: {secretName: ringlock-web, defaultMode: 0440}
        - name: config
          projected:
            defaultMode: 0440
            sources:
              - configMap: {name: ringlock}
              - secret: {name: ringlock}
        - name: socket
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
  volumeClaimTemplates:
    - metadata:
        name: state
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 1Gi}
