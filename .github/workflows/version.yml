name: Version

# Keeps a pull request that turns the pending changesets into the next version. It publishes nothing: release.yml does.
on:
  push:
    branches: [main]

concurrency: version

permissions: {}

jobs:
  pull-request:
    runs-on: ubuntu-latest
    permissions:
      contents: write
      pull-requests: write
    steps:
      - uses: actions/checkout@v5
        with:
          # The changelogs of the packages name the commit of each changeset.
          fetch-depth: 0
      - uses: actions/setup-node@v5
        with:
          node-version: 26
          package-manager-cache: false
      - uses: changesets/action@v2
        with:
          version-script: npm run release -- --version
          commit-message: Version the packages
          pr-title: Version the packages
