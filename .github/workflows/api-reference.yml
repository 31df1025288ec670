name: API reference

# Generates the reference with TypeDoc, and keeps it as an artifact of the run. A broken link in a doc comment fails it.
on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:

permissions:
  contents: read

jobs:
  generate:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          package-manager-cache: false
      - run: npm run api-reference
      - uses: actions/upload-artifact@v7
        with:
          name: api-reference
          path: api-reference
          if-no-files-found: error
