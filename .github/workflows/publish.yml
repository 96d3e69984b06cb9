# Publishes the version of a tag such as v0.2.0 to npm. CONTRIBUTING.md has the steps of a release.
name: publish

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  pack:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 24
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: 17
      - name: Compare the tag with the version and the changelog
        run: |
          version=$(node -p 'require("./package.json").version')
          [ "$GITHUB_REF_NAME" = "v$version" ] || { echo "package.json has the version $version"; exit 1; }
          [ "$(grep -m 1 '^## ' CHANGELOG.md)" = "## $version" ] || { echo "CHANGELOG.md must begin with $version"; exit 1; }
      - run: .ci/run
      - name: Pack, with the address of this repository
        run: |
          url="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
          npm pkg set repository.type=git repository.url="git+$url.git" homepage="$url#readme" bugs.url="$url/issues"
          # dist is built. Without the script, npm has nothing to warn users about.
          npm pkg delete scripts.prepare
          npm pack
      - uses: actions/upload-artifact@v4
        with:
          name: package
          path: effect-pulsar-*.tgz

  # Only this job has the right to publish, and it runs no code of a dependency.
  publish:
    needs: pack
    runs-on: ubuntu-24.04
    environment: npm
    permissions:
      id-token: write
    steps:
      - uses: actions/setup-node@v4
        with:
          node-version: 24
      - uses: actions/download-artifact@v4
        with:
          name: package
      - name: Publish
        env:
          NPM_TOKEN: ${{ secrets.NPM_TOKEN }}
          DIST_TAG: ${{ contains(github.ref_name, '-') && 'next' || 'latest' }}
        run: |
          registry=$(npm config get registry)
          [ -z "$NPM_TOKEN" ] || npm config set "${registry#https:}:_authToken" "$NPM_TOKEN"
          npm publish ./effect-pulsar-*.tgz --provenance --access public --tag "$DIST_TAG"
