# An application that takes locks through an agent in its pod. Replace the container "application" with your own.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: example
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: example
  template:
    metadata:
      labels:
        app.kubernetes.io/name: example
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        # This group can read the agent's secret and use its socket. All containers of the pod are in it.
        fsGroup: 10001
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        # As a sidecar (Kubernetes 1.29 or later), the agent starts before the application and stops after it.
        - name: agent
          image: ringlock
          imagePullPolicy: IfNotPresent
          command: [lockd-agent]
          restartPolicy: Always
          env:
            # The pod's name spreads the agents over the nodes, and appears in "lockctl ls".
            - name: LOCKD_AGENT_INSTANCE
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
          resources:
            requests: {cpu: 20m, memory: 16Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          startupProbe:
            exec: {command: [lockctl, ready]}
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 300
          volumeMounts:
            - {name: agent, mountPath: /etc/lockd, readOnly: true}
            - {name: socket, mountPath: /run/lockd}
      containers:
        - name: application
          image: ringlock
          imagePullPolicy: IfNotPresent
          # Only one replica at a time runs the command after "--".
          command: [lockctl, run, example, --, sleep, infinity]
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: socket, mountPath: /run/lockd}
      volumes:
        - name: agent
          secret: {secretName: example-agent, defaultMode: 0440}
        - name: socket
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
