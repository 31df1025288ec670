import { execFile, spawnSync } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { EtcdProcess, hasEtcd } from '@caskade/cluster/testing'
import { freePorts } from '@caskade/loadgen/testing'
import { type BucketKind, strongKind } from '@caskade/server/bucket-kinds'
import { caskadePath } from '@caskade/server/processes'
import { ClassicLevel } from 'classic-level'
import { open as openLmdb } from 'lmdb'
import { expect, type TestContext } from 'vitest'
import { blocksOf, patternOf, stepsOf } from '../support/page-blocks.js'
import { Shell } from '../support/shell.js'
import { TemporaryDirectory } from '../support/temporary-directory.js'

// Runs the examples of the documentation. The blocks of a page run in order, in a directory of their own:
// - `console`: each `$` is followed by a command, and then by its output, in which `…` stands for any text.
//   A node or a demo without `&` after it has a terminal of its own.
// - Blocks that begin with a comment with a file name are written to that file.
// - Other `js` blocks run as modules; the comment after a console.log must be what it prints.
// - `sh`: packages to install, and commands of npm: test/packed runs those. The other blocks find the packages here.
//   A plain `npm start` stands for the page's node, in ./data.
// With a multi-master default bucket, each `caskade bucket put PREFIX --kind strong` in the page's text runs first.
// Ports and directories of the system are replaced by those of the test.
const root = fileURLToPath(new URL('../../..', import.meta.url))
const run = promisify(execFile)

const pagesOf = (directory: string) =>
  readdirSync(join(root, directory))
    .filter((name) => name.endsWith('.md'))
    .map((name) => join(directory, name))
const packages = ['caskade', 'client', 'cluster', 'engine', 'level', 'mmap'].map((name) => `packages/${name}/README.md`)
const pages = [
  'README.md',
  'apps/loadgen/README.md',
  'apps/server/README.md',
  ...['docs', 'docs/guides', 'docs/operations', 'docs/reference'].flatMap(pagesOf),
  ...packages,
  'packages/backup/README.md',
  'scripts/api-reference/home.md',
].filter((page) => blocksOf(page).length > 0)

const commandsOf = (page: string) =>
  blocksOf(page).flatMap(({ language, text }) => (language === 'console' ? stepsOf(text) : []))

const startsCluster = (page: string): boolean =>
  page === 'packages/cluster/README.md' ||
  commandsOf(page).some(({ command }) => /caskade demo|--nodes|--join|node add|etcd/.test(command))

export const pagesWithCluster = pages.filter(startsCluster)
export const pagesWithoutCluster = pages.filter((page) => !startsCluster(page))

/** The guides whose examples use a node. */
export const guidesWithNode = pages.filter(
  (page) =>
    /^docs\/(guides\/|operations\/run-as-a-service)/.test(page) &&
    blocksOf(page).some(({ text }) => /73[78]\d|^\$ caskade /m.test(text)),
)

const bucketCommandsOf = (page: string): string[] =>
  readFileSync(join(root, page), 'utf8').match(/(?<=`)caskade bucket put \S+ --kind strong(?=`)/g) ?? []

const fileNameOf = (text: string) => /^(?:\/\/|#) ([\w-]+\.\w+|\/etc\/\S+)\n/.exec(text)?.[1]

async function runProgram(example: string, cwd: string): Promise<void> {
  mkdirSync(cwd)
  const peerPorts = await freePorts(3)
  const text = example.replace(/\b740([1-3])\b/g, (_, node) => String(peerPorts[node - 1]))
  const { stdout } = await run(process.execPath, ['--input-type=module', '-e', text], { cwd })
  const expected = Array.from(text.matchAll(/console\.log\(.*\) \/\/ (.*)$/gm), ([, printed]) => `${printed}\n`)
  expect(stdout).toBe(expected.join(''))
}

/** The commands that `npm install --global` puts on the path. */
function installCommands(prefix: string): void {
  mkdirSync(join(prefix, 'bin'), { recursive: true })
  const commands = {
    caskade: caskadePath,
    'caskade-level': join(root, 'packages/level/dist/bin/caskade-level.js'),
    'caskade-loadgen': join(root, 'apps/loadgen/dist/bin/loadgen.js'),
  }
  for (const [name, path] of Object.entries(commands)) {
    const script = `#!/bin/sh\nexec '${process.execPath}' '${path}' "$@"\n`
    writeFileSync(join(prefix, 'bin', name), script, { mode: 0o755 })
  }
}

/** The packages of the tests, without pnpm's starters of commands: these only work in their own place. */
function linkPackages(target: string): void {
  const source = join(root, 'test/node_modules')
  mkdirSync(target)
  for (const name of readdirSync(source)) if (name !== '.bin') symlinkSync(join(source, name), join(target, name))
}

/** Runs the commands of the unit, since few test machines run systemd. They run as the user of the test. */
const systemctl = `useradd() { grep -qx "User=\${!#}" etc/systemd/system/caskade.service; }
systemctl() {
  local unit=etc/systemd/system/caskade.service
  if [ $1 = reload ]; then eval "$(sed -n s/^ExecReload=//p $unit)"; return; fi
  if [ $1 = daemon-reload ]; then return; fi
  if [ $1 = restart ] || [ $1 = stop ]; then kill $MAINPID; wait $MAINPID; fi
  if [ $1 = stop ]; then return; fi
  local more=$(cat $unit.d/*.conf 2>/dev/null) credential
  for credential in $(sed -n s/^LoadCredential=//p <<<"$more"); do
    install -D -m 440 \${credential#*:} credentials/\${credential%%:*}
  done
  (if grep -q TLS_CERT <<<"$more"; then export CASKADE_RESP_TLS_PORT=9379 CASKADE_HTTP_TLS_PORT=9380; fi
    set -a; eval "$(sed -n 's/%d/credentials/; s/^Environment=//p' <<<"$more")"
    . $(sed -n s/^EnvironmentFile=//p $unit); exec $(sed -n s/^ExecStart=//p $unit)) >log 2>&1 &
  MAINPID=$!
  until curl -sf localhost:$CASKADE_HTTP_PORT/readyz >/dev/null || curl -sfk https://localhost:9380/readyz >/dev/null; do sleep 0.1; done
}`

/** For the page that copies them. */
async function makeOldDatabases(directory: string): Promise<void> {
  const users = { 'user:1': { name: 'Ada' }, 'user:2': { name: 'Grace' } }
  const lmdb = openLmdb({ path: join(directory, 'lmdb-data') })
  const level = new ClassicLevel<string, object>(join(directory, 'db'), { valueEncoding: 'json' })
  for (const [key, value] of Object.entries(users)) {
    await lmdb.put(key, value)
    await level.put(key, value)
  }
  await Promise.all([lmdb.close(), level.close()])
}

const hasRedis = spawnSync('redis-server', ['--version']).status === 0

interface PageOptions {
  /** The server at port 6379. */
  readonly redisProgram?: string
  /** A directory in which npm has installed the page's packages. Only the first example runs, with those packages. */
  readonly project?: string
  /** The default bucket of the page's nodes. */
  readonly kind?: BucketKind
}

export async function runPage(page: string, { skip }: TestContext, options: PageOptions = {}): Promise<void> {
  const { redisProgram = 'redis-server', project, kind = strongKind } = options
  const all = blocksOf(page)
  const blocks = project === undefined ? all : [all.find(({ language }) => language !== 'sh')!]
  const commands = commandsOf(page)
  const isTyped = (pattern: RegExp) => commands.some(({ command }) => pattern.test(command))
  if (!hasRedis && isTyped(/redis-|6379/)) skip('it needs redis-server and redis-cli')
  if (isTyped(/etcd/) && !hasEtcd()) skip('it needs etcd and etcdctl')

  // In the directory of a package, Node finds the package itself and its dependencies.
  const isPackage = packages.includes(page)
  using directory = new TemporaryDirectory(project ?? (isPackage ? join(root, dirname(page), 'dist') : undefined))
  const inside = (name: string) => join(directory.path, name)
  if (!isPackage && project === undefined) linkPackages(inside('node_modules'))
  for (const name of ['srv/caskade', 'var/lib/caskade', 'var/log/caskade']) mkdirSync(inside(name), { recursive: true })
  if (isTyped(/lmdb/)) await makeOldDatabases(directory.path)

  // 7379 to 7390 are the ports of four nodes.
  const names = [...Array.from({ length: 12 }, (_, i) => String(7379 + i)), '6379', '3000', '9379', '9380']
  const ports = await freePorts(names.length)
  const portOf: Record<string, number> = Object.fromEntries(names.map((name, i) => [name, ports[i]!]))
  await using etcd = isTyped(/etcd/) ? await new EtcdProcess().start() : undefined
  const here = (text: string) =>
    text
      .replace(new RegExp(names.join('|'), 'g'), (port) => String(portOf[port]))
      .replaceAll('0.0.0.0', '127.0.0.1')
      .replace(/http:\/\/etcd-\d:2379/g, etcd?.url ?? '')
      // Machines of a cluster.
      .replaceAll('10.0.0.', '127.0.7.')
      .replace(/(?<![\w.])\/(?=(?:etc|srv|var)\/)/g, `${directory.path}/`)

  const prefix = inside('installed')
  installCommands(prefix)
  const installedCommands = project === undefined ? [] : [join(project, 'node_modules/.bin')]
  // Without pnpm's settings, which npm would warn of, and without the user's choice of colors.
  const inherited = Object.entries(process.env).filter(([name]) => !/^(npm_config_|(FORCE|NO)_COLOR$)/.test(name))
  const env = {
    ...Object.fromEntries(inherited),
    PATH: [...installedCommands, join(prefix, 'bin'), dirname(process.execPath), process.env.PATH].join(delimiter),
    npm_config_prefix: prefix,
    // Some libraries change their output when this is set. The examples must not depend on it.
    CI: 'true',
    // Some versions of npx warn about settings in the user's .npmrc.
    npm_config_loglevel: 'error',
    CASKADE_RESP_PORT: String(ports[0]),
    CASKADE_HTTP_PORT: String(ports[1]),
    CASKADE_PEER_PORT: String(ports[2]),
    ...(isTyped(/--tls-cert-file/) && { CASKADE_RESP_TLS_PORT: here('9379'), CASKADE_HTTP_TLS_PORT: here('9380') }),
    // A cluster forms faster with few partitions. Pages that show or choose their number keep it.
    ...(startsCluster(page) &&
      !blocks.some(({ text }) => /1,024|--partitions/.test(text)) && { CASKADE_TEST_PARTITIONS: '16' }),
    ...(kind !== strongKind && { CASKADE_DEFAULT_BUCKET: kind.name, CASKADE_TEST_PARTITIONS: '16' }),
    CASKADE_LOG_LEVEL: 'warn',
    // Whether a command runs long enough to show any depends on the machine.
    CASKADE_PROGRESS: 'false',
  }
  await using servers = new Shell(directory.path, env)
  await using shell = new Shell(directory.path, env)
  const needsNode = commands.length > 0 || blocks.some(({ text }) => text.includes('caskade://127'))
  const hasNpmStart = blocks.some(({ text }) => /^npm start *(#|$)/m.test(text))
  // A node on the ports 7388 to 7390 serves a restored copy, beside the page's own node.
  if (hasNpmStart || (needsNode && !isTyped(/caskade (server(?!.* 7388 )|demo)|systemctl/)))
    await servers.run(`caskade server --data-dir ${hasNpmStart ? 'data' : 'srv/caskade/data'} &`, / is ready /)
  if (isTyped(/6379/))
    await servers.run(here(`${redisProgram} --port 6379 --save "" --repl-diskless-sync-delay 0 &`), /Ready to accept/)
  // redis-cli formats its output as on a terminal.
  await shell.run('redis-cli() { command redis-cli --no-raw "$@"; }')
  await shell.run(here(systemctl))
  if (kind !== strongKind)
    for (const command of bucketCommandsOf(page))
      expect(await shell.run(command), command).toMatch(/^PREFIX .* strong /s)

  for (const [i, { language, text }] of blocks.entries()) {
    const name = fileNameOf(text)
    if (name !== undefined) {
      mkdirSync(dirname(inside(name)), { recursive: true })
      writeFileSync(inside(name), here(text))
    } else if (language === 'js') await runProgram(text.replace(/: ?7379\b/g, here), inside(`program-${i}`))
    else if (language === 'sh') expect(text).toMatch(/^((npm (install|start|test)|npx git\+)\b.*\n)+$/)
    else if (language === 'console')
      for (const { command, output } of stepsOf(here(text))) {
        const expected = patternOf(output)
        const hasTerminal = /^caskade (server|demo)\b/.test(command) && !command.endsWith('&')
        const printed = await (hasTerminal ? servers.run(`${command} &`, expected) : shell.run(command, expected))
        // The next command may need what the process has open.
        if (/^kill (?!.*; wait)/.test(command)) await shell.run('wait $!')
        expect(printed, `${command}\nprinted\n${printed}\ninstead of\n${output}`).toMatch(expected)
      }
  }
}
