version: 2
updates:
  # table/ requires the root module, so one pull request updates both.
  # workflows/tidy.yml adds the indirect requirements that Dependabot leaves behind there.
  - package-ecosystem: gomod
    directories: [/, /table]
    schedule:
      interval: weekly
    ignore:
      - dependency-name: github.com/Shopify/sarama # a test needs this old client
    groups:
      modules:
        patterns: ["*"]
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: weekly
    groups:
      actions:
        patterns: ["*"]
