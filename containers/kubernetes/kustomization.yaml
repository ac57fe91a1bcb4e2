# docs/operate/containers.md shows how to create the secrets.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - cluster.yaml
  - updater.yaml
  - application.yaml
images:
  - name: ringlock
    newName: localhost/ringlock  # Name the registry to which you have pushed the image.
    newTag: 0.12.0  # Never reuse a tag, or a restart could change the version of a node.
# Each change generates a ConfigMap or a Secret with a new name. Pods that have not been replaced yet need the old one to
# restart, so Argo CD and Flux must not prune it.
generatorOptions:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false
    argocd.argoproj.io/compare-options: IgnoreExtraneous
    kustomize.toolkit.fluxcd.io/prune: disabled
configMapGenerator:
  - name: ringlock
    files: [lockd.toml]
secretGenerator:
  - name: ringlock
    files: [key, agents.pem]
  - name: example-agent
    files: [agent.toml=example.agent.toml]
