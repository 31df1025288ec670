import { execFile, spawnSync } from 'node:child_process'
import { cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { lastingPorts } from '../server-process.js'
import { TemporaryDirectory } from '../temporary-directory.js'

const source = fileURLToPath(new URL('../../../.tools/redis', import.meta.url))
const skippedFile = new URL('../../redis-units/skipped.txt', import.meta.url)

/** Debian's package tcl is installed, and `fetch.sh` has run. */
export const canRunUnits = existsSync(source) && spawnSync('tclsh', { input: '' }).status === 0

/** The names of the tests of a unit that `skipped.txt` lists. */
export function skippedTests(unit: string): string[] {
  const sections = readFileSync(skippedFile, 'utf8').split(/^(?=\[)/m)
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

/** Two parts of this unit cannot be skipped by name. `skipped.txt` explains them. */
function leaveOutScriptGroups(path: string): void {
  const withoutFunctions = readFileSync(path, 'utf8').replace('foreach is_eval {0 1}', 'foreach is_eval {1}')
  writeFileSync(path, withoutFunctions.replace('"scripting needs:debug"', '"scripting external:skip"'))
}

/** Runs a unit such as `type/string` with Redis's own runner, against the server on a loopback port. */
export async function runUnit(unit: string, port: number): Promise<UnitResult> {
  // The runner writes into its directory.
  using directory = new TemporaryDirectory()
  cpSync(source, directory.path, { recursive: true })
  leaveOutScriptGroups(`${directory.path}/tests/unit/scripting.tcl`)
  const [basePort] = await lastingPorts(1)
  const args = [
    ...['tests/test_helper.tcl', '--host', '127.0.0.1', '--port', String(port), '--single', `unit/${unit}`],
    ...['--baseport', String(basePort), '--clients', '1', '--timeout', '100', '--durable'],
    // Values are not stored as in Redis.
    ...['--ignore-encoding', '--ignore-digest'],
    ...skippedTests(unit).flatMap((name) => ['--skiptest', name]),
  ]
  const options = { cwd: directory.path, env: { ...process.env, TERM: 'dumb' }, maxBuffer: 1 << 26 }
  return await new Promise<UnitResult>((resolve) => {
    execFile('tclsh', args, options, (error, output, errors) => {
      const named = (line: RegExp) => Array.from(output.matchAll(line), ([, name]) => name!)
      resolve({
        passed: named(/^\[ok\]: (.*) \(\d+ ms\)$/gm),
        skipped: [...named(/^\[skip\]: (.*)$/gm), ...named(/^\[ignore\]: (.*): [^:\n]*$/gm)],
        failures: error === null ? '' : output.replace(/^\[(ok|skip)\].*\n/gm, '').split('The End')[0] + errors,
      })
    })
  })
}
