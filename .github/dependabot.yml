version: 2
updates:
  - package-ecosystem: npm
    directories: ["/", "/scripts/site"]
    schedule:
      interval: weekly
    versioning-strategy: increase-if-necessary
    groups:
      development:
        dependency-type: development
    # The lock file keeps the lowest Effect of the peer range. `npm run verify -- versions` tests the newest.
    ignore:
      - dependency-name: effect
      - dependency-name: "@effect/*"
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
