import { execFile, spawnSync } from 'node:child_process'
import { cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { freePorts } from '@caskade/loadgen/testing'
import { TemporaryDirectory } from '../support/temporary-directory.js'

const source = fileURLToPath(new URL('../../../.tools/redis', import.meta.url))

/** Debian's package tcl is installed, and `fetch.sh` has run. */
export const canRunUnits = existsSync(source) && spawnSync('tclsh', { input: '' }).status === 0

/** The names of the tests of a unit that this file lists. */
export function skippedTests(unit: string, file = 'skipped.txt'): string[] {
  const sections = readFileSync(new URL(`../../redis-units/${file}`, import.meta.url), 'utf8').split(/^(?=\[)/m)
  const lines = sections.find((section) => section.startsWith(`[${unit}]`))?.split('\n') ?? []
  return lines.filter((line) => line.startsWith('  ')).map((line) => line.slice(2))
}

export interface UnitResult {
  passed: string[]
  /** Also those that Redis's runner leaves out by itself. */
  skipped: string[]
  /** The output about failed tests. Empty: there are none. */
  failures: string
}

const collectionUnits = /^(type\/(list|hash|set|zset|stream)|sort|bitfield|hyperloglog)/
/** For those. `skipped.txt` explains them. */
const deniedTags = ['needs:debug', 'needs:repl', 'needs:pfdebug']

/** Two parts of this unit cannot be skipped by name. `skipped.txt` explains them. */
function leaveOutScriptGroups(path: string): void {
  const withoutFunctions = readFileSync(path, 'utf8').replace('foreach is_eval {0 1}', 'foreach is_eval {1}')
  writeFileSync(path, withoutFunctions.replace('"scripting needs:debug"', '"scripting external:skip"'))
}

/** Redis's runner would leave out these units for a server that it has not started. Only their first group needs no ACL file. */
function keepFirstGroup(path: string): void {
  const [first] = readFileSync(path, 'utf8').split(/^set server_path /m)
  writeFileSync(path, first!.replace('"acl external:skip"', '"acl"'))
}

/** The tests are those of Redis 7.0. These errors have other words in 7.2, and scores have fewer digits. */
function expectNewReplies(path: string): void {
  const tests = readFileSync(path, 'latin1')
    .replace(/(NOPERM\*(?:key|channel))s/g, '$1')
    .replace(/This user(?= has no permissions.*DRYRUN (\S+))/g, 'User $1')
    .replace(/(XREADGROUP: key type changed.*?)\*no longer exists\*/gs, '$1WRONGTYPE*')
    .replaceAll('*no longer exists*', 'NOGROUP*')
    .replace(/assert_equal (\[lindex \$aux \$i\]) (\[r zm?score .*)/g, 'assert {$1 == $2}')
  writeFileSync(path, tests, 'latin1')
}

/** Some tests send a blocking read, and change its key at once. In a cluster the change could come first. */
function waitUntilBlocked(path: string): void {
  const read = /^ +\$rd XREAD.* BLOCK 0 .*\n(?= +r (DEL|SET|MULTI|FLUSHALL)\b)/gm
  writeFileSync(path, readFileSync(path, 'utf8').replace(read, '$&wait_for_blocked_client\n'))
}

/**
 * Reads an invalidation, and restarts tracking with the same options. That cancels its repetition, which the next test
 * would take for a reply.
 */
const readInvalidation = `proc read_invalidation {} {
  set message [r read]
  for {set info [r CLIENT TRACKINGINFO]} {$info eq $message} {set info [r read]} {}
  for {set reply [r CLIENT TRACKING off]} {$reply eq $message} {set reply [r read]} {}
  assert_equal OK $reply
  r CLIENT TRACKING {*}[dict get $info flags]
  return $message
}
`

/** Makes the tests read invalidations from the tracking connection itself, in RESP3. */
function withoutRedirect(path: string): void {
  const tests = readFileSync(path, 'utf8')
    .replaceAll(' REDIRECT $redir_id', '')
    .replaceAll('[lindex [$rd_redirection read] 2]', '[lindex [r read] 1]')
    .replaceAll('set msg [$rd_redirection read]', 'set msg [r read]')
    .replace(/r HELLO 2(?=\s+r config)/, 'r HELLO 3')
    .replace('set rd_sg [redis_client]', '$&\nr HELLO 3\n$rd_sg HELLO 3')
    .replace(/\br read\b/g, 'read_invalidation')
  writeFileSync(path, readInvalidation + tests)
}

/** Runs a unit such as `type/string` with Redis's own runner, against the server on a loopback port. */
export async function runUnit(unit: string, port: number, skipped: readonly string[]): Promise<UnitResult> {
  // The runner writes into its directory.
  using directory = new TemporaryDirectory()
  cpSync(source, directory.path, { recursive: true })
  leaveOutScriptGroups(`${directory.path}/tests/unit/scripting.tcl`)
  for (const name of ['acl', 'acl-v2']) keepFirstGroup(`${directory.path}/tests/unit/${name}.tcl`)
  waitUntilBlocked(`${directory.path}/tests/unit/type/stream-cgroups.tcl`)
  withoutRedirect(`${directory.path}/tests/unit/tracking.tcl`)
  expectNewReplies(`${directory.path}/tests/unit/${unit}.tcl`)
  const [basePort] = await freePorts(1)
  const args = [
    ...['tests/test_helper.tcl', '--host', '127.0.0.1', '--port', String(port), '--single', `unit/${unit}`],
    ...['--baseport', String(basePort), '--clients', '1', '--timeout', '100', '--durable'],
    // Values are not stored as in Redis.
    ...['--ignore-encoding', '--ignore-digest'],
    ...(collectionUnits.test(unit) ? ['--tags', deniedTags.map((tag) => `-${tag}`).join(' ')] : []),
    ...skipped.flatMap((name) => ['--skiptest', name]),
  ]
  const options = { cwd: directory.path, env: { ...process.env, TERM: 'dumb' }, maxBuffer: 1 << 26 }
  return await new Promise<UnitResult>((resolve) => {
    execFile('tclsh', args, options, (error, output, errors) => {
      const named = (line: RegExp) => Array.from(output.matchAll(line), ([, name]) => name!)
      resolve({
        passed: named(/^\[ok\]: (.*) \(\d+ ms\)$/gm),
        skipped: [...named(/^\[skip\]: (.*)$/gm), ...named(/^\[ignore\]: (.*): (?!Tag: )[^:\n]*$/gm)],
        failures: error === null ? '' : output.replace(/^\[(ok|skip)\].*\n/gm, '').split('The End')[0] + errors,
      })
    })
  })
}
