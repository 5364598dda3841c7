# Adds TLS, logins and ACLs to ../kubernetes-insecure. docs/kubernetes.md has the steps.
resources: [../kubernetes-insecure]
patches:
  - path: secure.yaml
