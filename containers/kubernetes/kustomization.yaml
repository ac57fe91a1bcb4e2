# docs/containers.md shows how to create the three secret files. A change to any generated file restarts its pods in turn.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - cluster.yaml
  - application.yaml
images:
  - name: ringlock
    newName: localhost/ringlock  # Name the registry to which you have pushed the image.
configMapGenerator:
  - name: ringlock
    files: [lockd.toml]
secretGenerator:
  - name: ringlock
    files: [key, agents.pem]
  - name: example-agent
    files: [agent.toml=example.agent.toml]
