# docs/containers.md shows how to create the secrets. After you have applied a change, run ./replace-pods.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - cluster.yaml
  - application.yaml
images:
  - name: ringlock
    newName: localhost/ringlock  # Name the registry to which you have pushed the image.
    newTag: 0.11.0  # Never reuse a tag, or a restart could change the version of a node.
configMapGenerator:
  - name: ringlock
    files: [lockd.toml]
secretGenerator:
  - name: ringlock
    files: [key, agents.pem]
  - name: example-agent
    files: [agent.toml=example.agent.toml]
