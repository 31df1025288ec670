import { posix } from 'node:path'
import { anchorsOf } from './markdown.js'
import { noMiscompiledLoops } from './miscompiled-loops.js'
import { codeOnly, imports, isTest, packageDirectory, type SourceFile } from './source-tree.js'

export interface Violation {
  path: string
  rule: string
}

/** Returns what breaks a rule of the design in the whole tree. */
export type Rule = (tree: readonly SourceFile[]) => Violation[]

const isSource = ({ path }: SourceFile) => /\.tsx?$/.test(path)

/** The layer of each package. A package may import only packages of lower layers. */
const layers = new Map([
  ['@caskade/mmap', 0],
  ['@caskade/engine', 1],
  ['@caskade/level', 2],
  ['@caskade/cluster', 2],
  ['@caskade/client', 2],
  ['@caskade/backup', 2],
  ['caskade', 3],
  ['@caskade/loadgen', 3],
  ['@caskade/server', 4],
  ['@caskade/bench', 5],
  ['@caskade/bench-peers', 6],
  ['@caskade/test', 5],
])

const packageOf = (specifier: string) => /^(@caskade\/[^/]+|caskade(?=\/|$))/.exec(specifier)?.[0]

function packageNames(tree: readonly SourceFile[]): Map<string, string> {
  const names = new Map<string, string>()
  for (const { path, text } of tree)
    if (path.endsWith('/package.json')) names.set(posix.dirname(path), JSON.parse(text).name)
  return names
}

/**
 * Packages import only lower layers, such as apps → cluster → engine → mmap. Also checks the dependencies in
 * package.json.
 */
export const layersPointDown: Rule = (tree) => {
  const names = packageNames(tree)
  const violations: Violation[] = []
  for (const file of tree) {
    const own = names.get(packageDirectory(file.path) ?? '')
    if (own === undefined) continue
    const isManifest = file.path.endsWith('/package.json')
    if (!isManifest && !isSource(file)) continue
    const height = layers.get(own)
    if (height === undefined) {
      if (isManifest) violations.push({ path: file.path, rule: `${own} has no layer: give it one in the tidy test` })
      continue
    }
    const { dependencies, optionalDependencies, peerDependencies, devDependencies } = isManifest
      ? JSON.parse(file.text)
      : {}
    const used = isManifest
      ? Object.keys({ ...dependencies, ...optionalDependencies, ...peerDependencies, ...devDependencies })
      : imports(file.text)
    for (const other of new Set(used.map(packageOf)))
      if (other !== undefined && other !== own && !((layers.get(other) ?? Number.POSITIVE_INFINITY) < height))
        violations.push({ path: file.path, rule: `${own} must not depend on ${other}` })
  }
  return violations
}

/** The engine uses files only through the interface `Storage`, so that tests can simulate crashes and faults. */
export const onlyIoTouchesFiles: Rule = (tree) =>
  tree
    .filter((file) => /^packages\/engine\/src\/(?!io\/)/.test(file.path) && isSource(file) && !isTest(file.path))
    .flatMap(({ path, text }) =>
      imports(text)
        .filter((specifier) => /^(node:)?fs(\/|$)/.test(specifier) || packageOf(specifier) === '@caskade/mmap')
        .map((specifier) => ({ path, rule: `only packages/engine/src/io may import ${specifier}` })),
    )

/**
 * In the engine and the cluster, folders do not import each other in a circle, so that a reader of a
 * folder needs to know only the folders below it. `lsm/` and `bitcask/` do not import each other.
 */
export const foldersFormNoCycle: Rule = (tree) =>
  ['packages/engine/src', 'packages/cluster/src', 'apps/server/src/redis'].flatMap((root) => circlesUnder(root, tree))

function circlesUnder(root: string, tree: readonly SourceFile[]): Violation[] {
  const sources = tree.filter(({ path }) => path.startsWith(`${root}/`) && /\.ts$/.test(path) && !isTest(path))
  const edges = sources.flatMap(({ path, text }) =>
    imports(text)
      .filter((specifier) => specifier.startsWith('.'))
      .map((specifier) => ({ from: path, to: posix.join(posix.dirname(path), specifier).replace(/\.js$/, '.ts') })),
  )
  const folders = new Set([root])
  for (const { path } of sources)
    for (let folder = posix.dirname(path); folder !== root; folder = posix.dirname(folder)) folders.add(folder)
  const circles = [...folders].flatMap((folder) => cyclesIn(folder, edges))
  const backends = edges
    .filter(({ from, to }) => from.startsWith(`${root}/lsm/`) && to.startsWith(`${root}/bitcask/`))
    .concat(edges.filter(({ from, to }) => from.startsWith(`${root}/bitcask/`) && to.startsWith(`${root}/lsm/`)))
    .map(({ from, to }) => ({ path: from, rule: `one backend must not import the other's ${to}` }))
  return [...circles, ...backends]
}

/** Imports that are part of a circle between the files and folders in `folder`. */
function cyclesIn(folder: string, edges: readonly { from: string; to: string }[]): Violation[] {
  const unitOf = (path: string) => (path.startsWith(`${folder}/`) ? path.slice(folder.length + 1).split('/')[0]! : '')
  const inside = edges
    .map(({ from, to }) => ({ path: from, from: unitOf(from), to: unitOf(to) }))
    .filter(({ from, to }) => from !== '' && to !== '' && from !== to)
  const reaches = (from: string, target: string): boolean => {
    const seen = new Set([from])
    for (const unit of seen) for (const edge of inside) if (edge.from === unit) seen.add(edge.to)
    return seen.has(target)
  }
  return inside
    .filter(({ from, to }) => !(from.endsWith('.ts') && to.endsWith('.ts')) && reaches(to, from))
    .map(({ path, to }) => ({ path, rule: `${folder}/${to} imports it back, directly or not` }))
}

const server = 'apps/server/src/'

/** The folders and files at the top of the server. Each imports only those of later rows. */
const serverRows = [
  ['bin'],
  ['cli'],
  ['test-cluster', 'index.ts'],
  ['node.ts'],
  ['open-ports.ts', 'held-counts.ts', 'invariant-stop.ts'],
  ['resp', 'http'],
  ['admin'],
  ['redis'],
  ['rdb'],
  ['backup'],
  ['routing', 'connections'],
  ['keyspace', 'tls'],
  ['log'],
  ['lua', 'config'],
  [
    'decimal-digits.ts',
    'manual-page.ts',
    'node-flags.ts',
    'installed-files.ts',
    'line-separators.ts',
    'number-text.ts',
    'buffer-floods.ts',
    'resident-memory.ts',
    'schema-type.ts',
    'version.ts',
  ],
]

const serverSources = (tree: readonly SourceFile[]) =>
  tree.filter((file) => file.path.startsWith(server) && isSource(file) && !isTest(file.path))

/** Checks that each of the parts at the top of `root` imports only the parts of later rows. */
function rowsPointDown(tree: readonly SourceFile[], root: string, rows: readonly string[][]): Violation[] {
  const topOf = (path: string) => path.slice(root.length).split('/')[0]!.replace(/\.js$/, '.ts')
  const rowOf = (top: string) => rows.findIndex((row) => row.includes(top))
  return serverSources(tree)
    .filter(({ path }) => path.startsWith(root))
    .flatMap(({ path, text }) => {
      const own = topOf(path)
      if (rowOf(own) < 0) return [{ path, rule: `${own} has no row: give it one in the tidy test` }]
      return imports(text)
        .filter((specifier) => specifier.startsWith('.'))
        .map((specifier) => posix.join(posix.dirname(path), specifier))
        .filter((imported) => imported.startsWith(root))
        .map(topOf)
        .filter((other) => other !== own && rowOf(other) <= rowOf(own))
        .map((other) => ({ path, rule: `${own} must not import ${other}` }))
    })
}

/** A request goes from a port through the router and the view to the store, and imports point the same way. */
export const serverFoldersPointDown: Rule = (tree) => rowsPointDown(tree, server, serverRows)

/** The folders and files at the top of `routing/`. Each imports only those of later rows. */
const routingRows = [
  ['open-records.ts'],
  ['single-run.ts'],
  ['router.ts'],
  ['standalone-route.ts', 'strong-route.ts', 'multi-master-route.ts'],
  ['route.ts', 'cluster-parts.ts'],
  ['database'],
  ['buckets'],
  ['multi-master'],
  ['strong'],
  ['member'],
  ['request'],
]

/** No object of `routing/` can name the router, or the list of all objects, and so reach what it was not given. */
export const routingFoldersPointDown: Rule = (tree) => rowsPointDown(tree, `${server}routing/`, routingRows)

/** A command body is the same on every route. So in redis/, only execution/ may import routes. */
export const bodiesImportNoRoutes: Rule = (tree) =>
  serverSources(tree)
    .filter(({ path }) => /^redis\/(?!execution\/)/.test(path.slice(server.length)))
    .flatMap(({ path, text }) =>
      imports(text)
        .filter((specifier) => /\/execution\/|\/routing\/[\w-]+-route\.js$/.test(specifier))
        .map((specifier) => ({ path, rule: `only redis/execution/ may import the route ${specifier}` })),
    )

/** Commands and ports are the same for a node alone and in a cluster. The router chooses their route. */
export const onlyRoutingChecksStandalone: Rule = (tree) =>
  serverSources(tree)
    .filter(({ path }) => !/^(routing\/|admin\/|resp\/resp-connection\.ts$)/.test(path.slice(server.length)))
    .flatMap(({ path, text }) => {
      const word = /\b(isClustered|isAlone|StandaloneRoute)\b/.exec(codeOnly(text))?.[0]
      return word === undefined
        ? []
        : [{ path, rule: `only routing/, admin/ and the connection's loop may use ${word}` }]
    })

/** Packages import each other by name. */
export const noPathsAcrossPackages: Rule = (tree) =>
  tree.filter(isSource).flatMap(({ path, text }) =>
    imports(text)
      .filter((specifier) => specifier.startsWith('.'))
      .filter((specifier) => packageDirectory(posix.join(posix.dirname(path), specifier)) !== packageDirectory(path))
      .map((specifier) => ({ path, rule: `${specifier} leaves the package: import the other one by name` })),
  )

/** Every `NAME-format.ts` has a page of that name in docs/, or a heading "Name format", and the other way round. */
export const formatsHavePages: Rule = (tree) => {
  const formats = tree
    .filter(({ path }) => /^(packages|apps)\/.*-format\.ts$/.test(path))
    .map(({ path }) => ({ path, name: posix.basename(path, '.ts') }))
  const descriptions = tree
    .filter(({ path }) => /^docs\/.*\.md$/.test(path))
    .flatMap(({ path, text }) =>
      [posix.basename(path, '.md'), ...anchorsOf(text)]
        .filter((name) => name.endsWith('-format'))
        .map((name) => ({ path, name })),
    )
  return [
    ...formats
      .filter(({ name }) => !descriptions.some((description) => description.name === name))
      .map(({ path, name }) => ({ path, rule: `needs a page ${name}.md or a heading #${name} in docs/` })),
    ...descriptions
      .filter(({ name }) => !formats.some((format) => format.name === name))
      .map(({ path, name }) => ({ path, rule: `describes no ${name}.ts` })),
  ]
}

const impure: [RegExp, string][] = [
  [/\basync\b|\bawait\b/, 'async'],
  [/\bnew Date\b|\bDate\.now\b|\bperformance\.now\b|\bhrtime\b/, 'a clock'],
  [/\bset(Timeout|Interval|Immediate)\b|\bqueueMicrotask\b/, 'a timer'],
  [/\bMath\.random\b|\brandomBytes\b|\brandomUUID\b|\bgetRandomValues\b/, 'randomness'],
  [/\bconsole\./, 'logging'],
]
const impureModules =
  /^(node:)?(net|tls|dgram|http|https|http2|dns|fs|timers|worker_threads|child_process|crypto)(\/|$)|^pino$/

/**
 * Clocks, timers, randomness, sockets and logging of the cluster are in runtime/. The rest runs in the simulator too.
 */
export const clusterIsPure: Rule = (tree) =>
  tree
    .filter((file) => /^packages\/cluster\/src\/(?!runtime\/)/.test(file.path) && isSource(file) && !isTest(file.path))
    .flatMap(({ path, text }) => {
      const code = codeOnly(text)
      return [
        ...impure.filter(([pattern]) => pattern.test(code)).map(([, what]) => what),
        ...imports(text).filter((specifier) => impureModules.test(specifier)),
      ].map((what) => ({ path, rule: `only packages/cluster/src/runtime may use ${what}` }))
    })

/** The backends get the features as a `CommitHook` and `StoreFeatures`, and the features know only `Store`. */
export const backendsAndFeaturesStayApart: Rule = (tree) => {
  const sideOf = (path: string) =>
    [/^packages\/engine\/src\/(lsm|bitcask|memory|log)\//, /^packages\/engine\/src\/database\//].findIndex((side) =>
      side.test(path),
    )
  return tree
    .filter((file) => sideOf(file.path) >= 0 && isSource(file) && !isTest(file.path))
    .flatMap(({ path, text }) =>
      imports(text)
        .filter((specifier) => sideOf(posix.join(posix.dirname(path), specifier)) === 1 - sideOf(path))
        .map((specifier) => ({ path, rule: `backends and features must not import each other: ${specifier}` })),
    )
}

const ofNode =
  /^(apps\/server\/src\/(?!cli\/|bin\/|test-cluster\/)|packages\/cluster\/src\/runtime\/|packages\/engine\/src\/database\/)/
const realTime =
  /\b(Date\.now|performance\.now|hrtime|Math\.random|AbortSignal\.timeout)\b|\bnew Date\(\)|(?<!\.)\bset(Timeout|Interval|Immediate)\b/

/** The files of a node that may use real time, by the reason. */
const inRealTime = {
  'sockets and their deadlines':
    /\/(http\/(port\/(balancer-watch|byte-budget|connections|graceful-close|http-port|incoming-request|lingering-close)|direct-route|socket\/[a-z-]+)|resp\/(resp-connection|turn-replies|unread-replies)|admin\/reach|runtime\/(peer-link|peer-transport|etcd\/grpc-connection))\.ts$/,
  'measuring the disk, the event loop, or how long a command holds the processor':
    /\/(admin\/(checkup|metrics\/loop-delay)|redis\/collections\/call)\.ts$/,
  'other processes, threads and certificates':
    /\/(config\/(encryption-config|renewed-files)|redis\/users\/password-hasher)\.ts$/,
}

/** A node takes time, timers and chance from its `Runtime`, so that tests can simulate them. */
export const timeComesFromRuntime: Rule = (tree) =>
  tree
    .filter((file) => ofNode.test(file.path) && isSource(file) && !isTest(file.path))
    .filter(({ path }) => !Object.values(inRealTime).some((files) => files.test(path)))
    .flatMap(({ path, text }) => {
      const used = realTime.exec(codeOnly(text))?.[0] ?? imports(text).find((specifier) => /\btimers\b/.test(specifier))
      return used === undefined ? [] : [{ path, rule: `use the Runtime in place of ${used}` }]
    })

/** Node never repeats a failed `import()`. The config file is read once, by a command that ends if that fails. */
export const importsCanBeRetried: Rule = (tree) =>
  tree
    .filter((file) => ofNode.test(file.path) && isSource(file) && !isTest(file.path))
    .filter(({ path, text }) => !path.endsWith('/load-config.ts') && /\bawait import\(/.test(codeOnly(text)))
    .map(({ path }) => ({ path, rule: 'use lazyImport in place of await import()' }))

/** An expression that ends in a protocol, such as `protocolOf(topology)`, `(topology.protocol ?? 0)` or a hello's `highest`. */
const protocolValue = String.raw`(?:\w*[pP]rotocol(?:Of)?|\bhighest|\blowest)\b(?:\((?:[^()]|\([^()]*\))*\))?!?(?: \?\? \w+\))?`
/** Cluster protocols start at 5. The numbers 2 and 3 are versions of RESP. */
const protocolNumber = String.raw`\b(?:[4-9]|[1-9]\d)\b`
const literalProtocol = new RegExp(
  String.raw`${protocolValue}\s*(?:[<>]=?|[!=]==|(?:: number )?=|:)\s*${protocolNumber}|${protocolNumber}\s*(?:[<>]=?|[!=]==)\s*[\w.#?!]*${protocolValue}`,
)

/** Only the table of gates has protocol numbers. Other source neither compares with one nor defines one. */
export const protocolGatesHaveNames: Rule = (tree) =>
  tree
    .filter((file) => /^(packages|apps)\//.test(file.path) && isSource(file) && !isTest(file.path))
    .filter(({ path }) => path !== 'packages/cluster/src/port/protocol.ts')
    .flatMap(({ path, text }) => {
      const used = literalProtocol.exec(codeOnly(text))?.[0]
      return used === undefined ? [] : [{ path, rule: `use a gate of port/protocol.ts in place of ${used}` }]
    })

// Only as the last word: `longest-common-subsequence` is a good name, `string-common` is not.
const vague = /(^|-)(utils?|helpers?|common|managers?)(\.[a-z0-9]+)*$/
const upperCaseNames = new Set(['README.md', 'CHANGELOG.md', 'LICENSE.md'])

/** Names of files and folders are in kebab-case, and say what is in them. */
export const namesArePlain: Rule = (tree) => {
  const names = new Map<string, string>()
  for (const { path } of tree) {
    const parts = path.split('/')
    for (let i = 0; i < parts.length; i++) names.set(parts.slice(0, i + 1).join('/'), parts[i]!)
  }
  return [...names].flatMap(([path, name]) => {
    if (vague.test(name)) return [{ path, rule: 'a name that says nothing: call it what it does' }]
    if (!upperCaseNames.has(name) && !/^[a-z0-9]+([-.][a-z0-9]+)*$/.test(name))
      return [{ path, rule: 'names are in kebab-case' }]
    return []
  })
}

export const rules = {
  layersPointDown,
  onlyIoTouchesFiles,
  foldersFormNoCircle: foldersFormNoCycle,
  serverFoldersPointDown,
  routingFoldersPointDown,
  bodiesImportNoRoutes,
  onlyRoutingAsksIfAlone: onlyRoutingChecksStandalone,
  noPathsAcrossPackages,
  formatsHavePages,
  clusterIsPure,
  backendsAndFeaturesStayApart,
  timeComesFromRuntime,
  importsCanBeRetried,
  protocolGatesHaveNames,
  namesArePlain,
  noMiscompiledLoops,
}
