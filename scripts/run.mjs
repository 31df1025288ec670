// `npm run NAME -- ARGS`: prepares what the command needs, then becomes it. The command runs in this very process, so that
// signals, exit code and terminal are its own.
import './node-version.mjs'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { root } from './pnpm.mjs'
import { buildPage, compile, install } from './prepare.mjs'

const commands = {
  caskade: { filter: '@caskade/server...', project: 'apps/server', entry: 'bin/caskade.js', hasPage: true },
  loadgen: { filter: '@caskade/loadgen...', project: 'apps/loadgen', entry: 'bin/loadgen.js' },
  crash: { filter: '@caskade/test...', project: 'test', entry: 'crash/crash-main.js' },
  chaos: { filter: '@caskade/test...', project: 'test', entry: 'chaos/chaos-main.js' },
  sim: { filter: '@caskade/test...', project: 'test', entry: 'simulator/sim-main.js' },
  model: { filter: '@caskade/test...', project: 'test', entry: 'model/model-main.js' },
  pictures: { filter: '@caskade/test...', project: 'test', entry: 'page/pictures-main.js', hasPage: true },
  agreement: { filter: '@caskade/test...', project: 'test', entry: 'agreement/agreement-main.js' },
  failover: { filter: '@caskade/test...', project: 'test', entry: 'sentinel/failover-main.js' },
  soak: { filter: '@caskade/test...', project: 'test', entry: 'soak/soak-main.js' },
  mutate: { filter: '*', project: 'test', entry: 'mutation/mutate-main.js' },
  'windows-smoke-test': { filter: '@caskade/test...', project: 'test', entry: 'places/windows-main.js', hasPage: true },
}

/** The benchmark NAME is the file NAME-main.ts in a folder of bench/. Without such a file, this lists the names and ends. */
function benchmark(name = '--help') {
  const folders = readdirSync(join(root, 'bench'), { withFileTypes: true }).filter((each) => each.isDirectory())
  const all = new Map()
  for (const folder of [...folders.map((each) => each.name), 'peers/src'])
    for (const file of readdirSync(join(root, 'bench', folder)))
      if (/(?<!-process)-main\.ts$/.test(file)) all.set(file.replace('-main.ts', ''), folder)
  if (!all.has(name)) {
    if (name !== '--help') console.error(`There is no benchmark "${name}".`)
    console.log(`npm run -s bench -- NAME [--help] [options]\n\nNAME: ${[...all.keys()].sort().join(', ')}`)
    process.exit(name === '--help' ? 0 : 2)
  }
  const [folder, entry] = [all.get(name), `${name}-main.js`]
  if (folder !== 'peers/src') return { filter: '@caskade/bench...', project: 'bench', entry: join(folder, entry) }
  // embed packs our packages, with tools of the root.
  return {
    filter: ['embed', 'workloads'].includes(name) ? '*' : '@caskade/bench-peers...',
    project: 'bench/peers',
    entry,
  }
}

export async function become(name, [...args]) {
  const { filter, project, entry, hasPage } = name === 'bench' ? benchmark(args.shift()) : commands[name]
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

if (import.meta.main) await become(process.argv[2], process.argv.slice(3))
