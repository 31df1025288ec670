import { fileURLToPath } from 'node:url'
import { describe, expect, test } from 'vitest'
import { type Rule, rules } from './tidy/boundary-rules.js'
import { readSourceTree } from './tidy/source-tree.js'

const root = fileURLToPath(new URL('../..', import.meta.url))
const tree = readSourceTree(root)

test('the source tree is read completely', () => {
  const paths = tree.map(({ path }) => path)
  expect(paths).toContain('packages/engine/src/interface/store.ts')
  expect(paths).toContain('test/tidy.test.ts')
  expect(paths).toContain('packages/mmap/package.json')
})

test.each(Object.entries(rules))('%s', (_name, rule) => {
  expect(rule(tree)).toEqual([])
})

const manifest = (directory: string, name: string, dependencies = {}) => ({
  path: `${directory}/package.json`,
  text: JSON.stringify({ name, dependencies }),
})
const found = (rule: Rule, ...planted: { path: string; text: string }[]) => rule(planted).map(({ path }) => path)

describe('each rule finds a violation', () => {
  test.each([
    `import { openStore } from '@caskade/engine'`,
    `import '@caskade/server'`,
    `import { KeyvCaskade } from 'caskade/keyv'`,
    `import type { Store } from "@caskade/engine"`,
    `export * from '@caskade/engine'`,
    `const engine = await import('@caskade/engine')`,
    `import {\n  openStore,\n} from '@caskade/engine'`,
  ])('an import upwards: %s', (text) => {
    const planted = { path: 'packages/mmap/src/mapping.ts', text }
    expect(found(rules.layersPointDown, manifest('packages/mmap', '@caskade/mmap'), planted)).toEqual([planted.path])
    const below = { path: 'apps/server/src/node.ts', text: text.replace('/server', '/engine') }
    expect(found(rules.layersPointDown, manifest('apps/server', '@caskade/server'), below)).toEqual([])
  })

  test.each([
    ['let n = 0; const add = () => { n++ }; for (;;) { n = 0; add() }', true],
    ['let n = 0; while (n < 9) { n += 1; list.forEach(() => { [n] = list }) }', true],
    ['function skip() { at += 2 }; for (const item of list) at++', true],
    ['let n = 0; const add = () => { n++ }; n = 1; for (;;) add()', false],
    ['let n = 0; const read = () => n; for (;;) n = read()', false],
    ['let n = 0; const other = (n) => { n++ }; for (;;) n++', false],
    ['const state = { n: 0 }; const add = () => { state.n++ }; for (;;) state.n = 0', false],
  ])('a loop that V8 may miscompile: %s', (body, isFound) => {
    const planted = { path: 'packages/engine/src/loop.ts', text: `function f(at: number) { ${body} }` }
    expect(found(rules.noMiscompiledLoops, planted)).toEqual(isFound ? [planted.path] : [])
  })

  test('a dependency on a higher or equal layer, or on an unknown package', () => {
    const planted = [
      manifest('packages/engine', '@caskade/engine', { '@caskade/server': 'workspace:^' }),
      manifest('packages/cluster', '@caskade/cluster', { '@caskade/client': 'workspace:^' }),
      manifest('packages/client', '@caskade/client', { '@caskade/surprise': 'workspace:^' }),
      manifest('packages/surprise', '@caskade/surprise'),
    ]
    expect(found(rules.layersPointDown, ...planted)).toEqual(planted.map(({ path }) => path))
  })

  test.each(['node:fs', 'node:fs/promises', 'fs', '@caskade/mmap'])('%s outside io', (specifier) => {
    const text = `import { open } from '${specifier}'`
    const planted = { path: 'packages/engine/src/lsm/flush-run.ts', text }
    const allowed = ['packages/engine/src/io/node-storage.ts', 'packages/engine/src/lsm/flush-run.test.ts'].map(
      (path) => ({
        path,
        text,
      }),
    )
    expect(found(rules.onlyIoTouchesFiles, planted, ...allowed)).toEqual([planted.path])
  })

  test('a circle between folders, and an import from one backend to the other', () => {
    const at = (path: string, specifier: string) => ({
      path: `packages/engine/src/${path}`,
      text: `import { x } from '${specifier}'`,
    })
    const below = [at('log/frames.ts', '../bytes/checksum.js'), at('lsm/memtable.ts', '../log/frames.js')]
    expect(found(rules.foldersFormNoCircle, ...below)).toEqual([])
    const back = [at('log/frames.ts', '../manifest/state.js'), at('manifest/state.ts', '../log/frames.js')]
    expect(found(rules.foldersFormNoCircle, ...back)).toEqual(back.map(({ path }) => path))
    const inCluster = back.map((file) => ({ ...file, path: file.path.replace('engine', 'cluster') }))
    expect(found(rules.foldersFormNoCircle, ...inCluster)).toHaveLength(2)
    const across = at('bitcask/keydir.ts', '../lsm/memtable.js')
    expect(found(rules.foldersFormNoCircle, across)).toEqual([across.path])
  })

  test('an import upwards or sideways in the server, and a folder without a row', () => {
    const at = (path: string, specifier: string) => ({
      path: `apps/server/src/${path}`,
      text: `import type { X } from '${specifier}'`,
    })
    const planted = [
      at('routing/buckets/listing.ts', '../../http/http-error.js'),
      at('resp/connection.ts', '../http/accept.js'),
      at('admin/view.ts', '../node.js'),
      at('surprise/file.ts', '../log/event-log.js'),
    ]
    const allowed = [at('http/routes.ts', '../routing/router.js'), at('routing/router.test.ts', '../node.js')]
    expect(found(rules.serverFoldersPointDown, ...planted, ...allowed)).toEqual(planted.map(({ path }) => path))
  })

  test('an import that points up in routing/, and a folder without a row', () => {
    const at = (path: string, specifier: string) => ({
      path: `apps/server/src/routing/${path}`,
      text: `import type { X } from '${specifier}'`,
    })
    const planted = [
      at('strong/partitions.ts', '../multi-master/multi-master.js'),
      at('multi-master/conditions/reservations.ts', '../../cluster-parts.js'),
      at('database/node-env.ts', '../router.js'),
      at('surprise/file.ts', '../request/request.js'),
    ]
    const allowed = [
      at('multi-master/quorum-run.ts', '../strong/partitions.js'),
      at('request/a.ts', '../../log/event-log.js'),
    ]
    expect(found(rules.routingFoldersPointDown, ...planted, ...allowed)).toEqual(planted.map(({ path }) => path))
  })

  test.each(['if (partitions?.isClustered) wait()', 'const { isAlone } = node'])('a command that asks: %s', (text) => {
    const at = (path: string) => ({ path: `apps/server/src/${path}`, text })
    const planted = ['redis/wait-commands.ts', 'http/list-route.ts', 'resp/resp-server.ts', 'node.ts'].map(at)
    const allowed = ['routing/router.ts', 'admin/cluster-view.ts', 'resp/resp-connection.ts'].map(at)
    expect(found(rules.onlyRoutingAsksIfAlone, ...planted, ...allowed)).toEqual(planted.map(({ path }) => path))
  })

  test('a command body that imports a route, and a circle of types in redis/', () => {
    const at = (path: string, specifier: string) => ({
      path: `apps/server/src/redis/${path}`,
      text: `import type { X } from '${specifier}'`,
    })
    const planted = [
      at('commands/strings-commands.ts', '../execution/submit-command.js'),
      at('scripts/script-client.ts', '../../routing/strong-route.js'),
    ]
    const allowed = at('execution/submit-command.ts', '../../routing/strong-route.js')
    expect(found(rules.bodiesImportNoRoutes, ...planted, allowed)).toEqual(planted.map(({ path }) => path))
    const cycle = [at('command.ts', './sessions/session.js'), at('sessions/session.ts', '../command.js')]
    expect(found(rules.foldersFormNoCircle, ...cycle)).toHaveLength(2)
  })

  test('an import by path from another package', () => {
    const planted = {
      path: 'apps/server/src/node.ts',
      text: `import { x } from '../../../packages/engine/src/open.js'`,
    }
    const allowed = { path: 'apps/server/src/resp/parser.ts', text: `import { x } from '../node.js'` }
    const peers = { path: 'bench/peers/src/peers-main.ts', text: `import { x } from '../../results/machine.js'` }
    expect(found(rules.noPathsAcrossPackages, planted, allowed, peers)).toEqual([planted.path, peers.path])
  })

  test('a format without a description, and a page or heading without a format', () => {
    const planted = [
      { path: 'packages/engine/src/lsm/log/log-format.ts', text: '' },
      { path: 'packages/engine/src/lsm/table/table-format.ts', text: '' },
      { path: 'docs/engine/table-format.md', text: '' },
      { path: 'docs/engine/hint-format.md', text: '' },
      { path: 'apps/server/src/forwarded-command-format.ts', text: '' },
      { path: 'docs/server/internals.md', text: '## Forwarded command format\n' },
      { path: 'docs/cluster/peer-formats.md', text: '## Frame format\n' },
    ]
    expect(found(rules.formatsHavePages, ...planted)).toEqual([0, 3, 6].map((i) => planted[i]!.path))
  })

  test.each([
    'export async function step() {}',
    'const now = Date.now()',
    'const now = new Date()',
    'setTimeout(step, 10)',
    'const dice = Math.random()',
    `import { connect } from 'node:net'`,
    'console.error(state)',
  ])('impurity in the cluster: %s', (text) => {
    const planted = { path: 'packages/cluster/src/membership/suspicion.ts', text }
    const allowed = { path: 'packages/cluster/src/runtime/peer-link.ts', text }
    expect(found(rules.clusterIsPure, planted, allowed)).toEqual([planted.path])
  })

  test.each([
    'const now = performance.now()',
    'setInterval(step, 10)',
    'const dice = Math.random()',
    `import { setTimeout as sleep } from 'node:timers/promises'`,
    `import { sleep } from '../real-timers.js'`,
  ])('real time in a node: %s', (text) => {
    const planted = [
      'apps/server/src/routing/router.ts',
      'packages/cluster/src/runtime/founding.ts',
      'packages/engine/src/database/tasks.ts',
    ]
    const allowed = ['apps/server/src/cli/status.ts', 'packages/cluster/src/runtime/peer-link.ts']
    expect(found(rules.timeComesFromRuntime, ...[...planted, ...allowed].map((path) => ({ path, text })))).toEqual(
      planted,
    )
  })

  test('an import in a node that cannot be retried', () => {
    const planted = { path: 'apps/server/src/admin/view.ts', text: `const { x } = await import('./x.js')` }
    const allowed = { ...planted, path: 'apps/server/src/cli/status.ts' }
    expect(found(rules.importsCanBeRetried, planted, allowed)).toEqual([planted.path])
  })

  test('a backend that imports a feature, and the other way round', () => {
    const at = (path: string, from: string) => ({
      path: `packages/engine/src/${path}`,
      text: `import type { X } from '${from}'`,
    })
    const planted = [
      at('lsm/version-set.ts', '../database/tasks.js'),
      at('database/history/follow.ts', '../../log/record.js'),
    ]
    const allowed = [at('open.ts', './database/tasks.js'), at('lsm/lsm-store.ts', '../store-features.js')]
    expect(found(rules.backendsAndFeaturesStayApart, ...planted, ...allowed)).toEqual(planted.map(({ path }) => path))
  })

  test.each([
    'if (protocolOf(node.topology!) >= 6) begin()',
    'if ((topology?.protocol ?? 0) < 7) return',
    'if (8 <= this.#protocol) begin()',
    'const hasCards = hello.highest !== 5',
    'const featureProtocol = 10',
    'const secret = { upToProtocol: 6 }',
  ])('a literal protocol number: %s', (text) => {
    const planted = { path: 'apps/server/src/routing/router.ts', text }
    const allowed = [
      { path: 'packages/cluster/src/port/protocol.ts', text },
      { path: 'apps/server/src/redis/session.ts', text: 'out.protocol === 3 && protocol >= gates.manifestV8.protocol' },
    ]
    expect(found(rules.protocolGatesHaveNames, planted, ...allowed)).toEqual([planted.path])
  })

  test('words in comments and strings do not count', () => {
    const text = `// no async Date.now()\nconst why = 'console.log and setTimeout'\n/* Math.random */`
    expect(found(rules.clusterIsPure, { path: 'packages/cluster/src/ring.ts', text })).toEqual([])
  })

  test.each([
    'packages/engine/src/utils/bytes.ts',
    'apps/server/src/string-helpers.ts',
    'packages/engine/src/cache-manager.ts',
    'apps/server/src/common.ts',
    'packages/engine/src/lsm/TableReader.ts',
    'docs/engine/Table_Format.md',
  ])('the name %s', (path) => {
    expect(found(rules.namesArePlain, { path, text: '' })).toHaveLength(1)
  })

  test('a good name is allowed', () => {
    const path = 'apps/server/src/resp/longest-common-subsequence.test.ts'
    expect(found(rules.namesArePlain, { path, text: '' })).toEqual([])
  })
})
