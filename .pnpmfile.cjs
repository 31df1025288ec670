// pnpm calls this for each package that it packs.
const { repositoryOf } = require('./scripts/repository.cjs')

function beforePacking(manifest, directory) {
  return { ...manifest, repository: repositoryOf(__dirname, directory) }
}

module.exports = { hooks: { beforePacking } }
