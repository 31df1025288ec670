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
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          package-manager-cache: false
      # changesets/action fails unless each package has a changelog of its own.
      - name: Open or update the pull request
        if: hashFiles('.changeset/*.md') != ''
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          npm run release -- --version
          git config user.name 'github-actions[bot]'
          git config user.email '41898282+github-actions[bot]@users.noreply.github.com'
          git commit --all --message 'Version the packages'
          git push --force origin HEAD:refs/heads/next-version
          if [ "$(gh pr list --head next-version --json number --jq length)" = 0 ]; then
            gh pr create --head next-version --title 'Version the packages' --body 'CHANGELOG.md has the new entry.'
          fi
