name: Release

# Publishes the commit of a version tag. npm trusts this workflow by its file name: see "Releasing" in CONTRIBUTING.md.
on:
  push:
    tags: ["v*"]

concurrency: release

permissions: {}

jobs:
  tests:
    runs-on: ubuntu-latest
    permissions:
      actions: read
      checks: read
      contents: read
    steps:
      - name: Wait for the Test workflow of this commit on main
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          id=$(gh run list --workflow test.yml --commit "$GITHUB_SHA" --branch main --event push --limit 1 \
            --json databaseId --jq '.[].databaseId')
          if [ -z "$id" ]; then
            echo "::error::Test has no run for $GITHUB_SHA on main. Push the commit to main, then rerun this workflow."
            exit 1
          fi
          gh run watch "$id" --exit-status --interval 120

  publish:
    needs: tests
    runs-on: ubuntu-latest
    permissions:
      contents: read
      # npm exchanges the job's OIDC token for a short-lived publishing token.
      id-token: write
    steps:
      - uses: actions/checkout@v7
        with:
          ref: ${{ github.sha }}
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          package-manager-cache: false
      - name: Check that the tag names the version in package.json
        run: test "$GITHUB_REF_NAME" = "v$(jq -r .version package.json)"
      - run: npm run release -- --publish
