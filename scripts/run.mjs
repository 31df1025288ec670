// `npm run NAME -- ARGS`: prepares what the command needs, then becomes it. The command runs in this very process, so that
// signals, exit code and terminal are its own.
import './node-version.mjs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { isMain, root } from './pnpm.mjs'
import { buildPage, compile, install } from './prepare.mjs'

const commands = {
  caskade: { filter: '@caskade/server...', project: 'apps/server', entry: 'bin/caskade.js', hasPage: true },
  loadgen: { filter: '@caskade/loadgen...', project: 'apps/loadgen', entry: 'bin/loadgen.js' },
  crash: { filter: '@caskade/test...', project: 'test', entry: 'crash/crash-main.js' },
  chaos: { filter: '@caskade/test...', project: 'test', entry: 'chaos/chaos-main.js' },
  sim: { filter: '@caskade/test...', project: 'test', entry: 'simulator/sim-main.js' },
  model: { filter: '@caskade/test...', project: 'test', entry: 'model/model-main.js' },
  'bench:micro': { filter: '@caskade/bench...', project: 'bench', entry: 'micro/micro-main.js' },
  'bench:grow': { filter: '@caskade/bench...', project: 'bench', entry: 'grow/grow-main.js' },
  'bench:redis': { filter: '@caskade/bench...', project: 'bench', entry: 'redis/redis-main.js' },
  'bench:backup': { filter: '@caskade/bench...', project: 'bench', entry: 'backup/backup-main.js' },
  'bench:client': { filter: '@caskade/bench...', project: 'bench', entry: 'client/client-main.js' },
  'bench:cluster': { filter: '@caskade/bench...', project: 'bench', entry: 'cluster/cluster-main.js' },
  'bench:peers': { filter: '@caskade/bench-peers...', project: 'bench/peers', entry: 'peers-main.js' },
  'bench:scale': { filter: '@caskade/bench...', project: 'bench', entry: 'cluster/scale-main.js' },
  'bench:compaction': { filter: '@caskade/bench...', project: 'bench', entry: 'engine/compaction-main.js' },
  'bench:scan': { filter: '@caskade/bench...', project: 'bench', entry: 'engine/scan-main.js' },
  'bench:scrub': { filter: '@caskade/bench...', project: 'bench', entry: 'cluster/scrub-main.js' },
  'bench:durability': { filter: '@caskade/bench...', project: 'bench', entry: 'durability/durability-main.js' },
  'bench:large': { filter: '@caskade/bench-peers...', project: 'bench/peers', entry: 'large-main.js' },
  'bench:bitcask': { filter: '@caskade/bench-peers...', project: 'bench/peers', entry: 'bitcask-main.js' },
  // All packages: it packs ours, with tools of the root.
  'bench:embed': { filter: '*', project: 'bench/peers', entry: 'embed-main.js' },
  'bench:indexes': { filter: '@caskade/bench-peers...', project: 'bench/peers', entry: 'indexes-main.js' },
  'bench:native': { filter: '@caskade/bench-peers...', project: 'bench/peers', entry: 'native-main.js' },
  pictures: { filter: '@caskade/test...', project: 'test', entry: 'page/pictures-main.js', hasPage: true },
  'bench:files': { filter: '@caskade/bench...', project: 'bench', entry: 'files/files-main.js' },
  'bench:jobs': { filter: '@caskade/bench...', project: 'bench', entry: 'redis/jobs-main.js' },
  'bench:collections': { filter: '@caskade/bench...', project: 'bench', entry: 'collections/collections-main.js' },
  'bench:users': { filter: '@caskade/bench...', project: 'bench', entry: 'users/users-main.js' },
  'bench:encryption': { filter: '@caskade/bench...', project: 'bench', entry: 'encryption/encryption-main.js' },
  'bench:history': { filter: '@caskade/bench...', project: 'bench', entry: 'history/history-main.js' },
  'bench:page': { filter: '@caskade/bench...', project: 'bench', entry: 'page/page-main.js' },
  'bench:tls': { filter: '@caskade/bench...', project: 'bench', entry: 'tls/tls-main.js' },
  'bench:test-cluster': { filter: '@caskade/bench...', project: 'bench', entry: 'test-cluster/start-main.js' },
  agreement: { filter: '@caskade/test...', project: 'test', entry: 'agreement/agreement-main.js' },
  soak: { filter: '@caskade/test...', project: 'test', entry: 'soak/soak-main.js' },
}

export async function become(name, args) {
  const { filter, project, entry, hasPage } = commands[name]
  install(filter)
  compile(project)
  if (hasPage) buildPage()
  // It starts nodes: with the command line of this very tree.
  if (name === 'loadgen' && args.some((arg) => arg.startsWith('--store'))) {
    install(commands.caskade.filter)
    compile(commands.caskade.project)
    process.env.CASKADE_BIN ??= join(root, commands.caskade.project, 'dist', commands.caskade.entry)
  }
  const path = join(root, project, 'dist', entry)
  process.argv = [process.execPath, path, ...args]
  await import(pathToFileURL(path).href)
}

if (isMain(import.meta.url)) await become(process.argv[2], process.argv.slice(3))
