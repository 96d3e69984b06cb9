version: 2
updates:
  - package-ecosystem: npm
    directories: ["/", "/scripts/site"]
    schedule:
      interval: weekly
    versioning-strategy: increase-if-necessary
    groups:
      # The lock file keeps the newest Effect of the peer range. `npm run verify -- versions` tests the oldest.
      effect:
        patterns: [effect, "@effect/*"]
      development:
        dependency-type: development
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
