# Adds TLS, logins and ACLs to ../kubernetes. docs/deploy.md has the steps.
resources: [../kubernetes]
patches:
  - path: secure.yaml
