// Runs before each package is packed.
import { fileURLToPath } from 'node:url'
import repository from './repository.cjs'

function fail(message) {
  console.error(message)
  process.exit(1)
}

// npm would leave the versions `workspace:^` and `catalog:` in the package.json, so nobody could install the package.
if (!process.env.npm_config_user_agent?.startsWith('pnpm'))
  fail('This package is packed and published by pnpm. In the root directory, run: npm run release')

const root = fileURLToPath(new URL('..', import.meta.url))
if (process.env.npm_command === 'publish' && repository.repositoryOf(root, root) === undefined) fail(repository.missing)
