name: Release

# While there are changesets, it keeps a pull request with the next versions. Merging that publishes them.
on:
  push:
    branches: [main]

concurrency: release

permissions:
  contents: write
  pull-requests: write

jobs:
  release:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
      - uses: actions/setup-node@v5
        with:
          node-version: 22
          package-manager-cache: false
      - run: npm run build
      # Version 1 of the action goes with version 2 of changesets.
      - uses: changesets/action@v1
        with:
          version: npm run release -- --version
          publish: npm run release -- --publish
        env:
          GITHUB_TOKEN: ${{ secrets.GITHUB_TOKEN }}
          NPM_TOKEN: ${{ secrets.NPM_TOKEN }}
