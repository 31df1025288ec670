import { Command, CommanderError, Option } from 'commander'
import { exitServerGone, exitUsage, type Output, runLoadgen } from './loadgen-run.js'
import { PreflightError } from './preflight.js'
import { type RawOptions, type Settings, settingsOf } from './settings.js'
import { runOnStores } from './stores-run.js'

const collect = (text: string, before: string[]) => [...before, text]

function command(): Command {
  return new Command('loadgen')
    .description('Loads a key-value server over RESP or HTTP with the YCSB core workloads, and measures or verifies it')
    .option('-w, --workload <NAME>', 'a, b, c, d, e, f (YCSB core workloads) or mix-70-30', 'a')
    .option('--phase <PHASE>', 'load (insert the records), run, or both', 'both')
    .option('--protocol <NAME>', 'resp or http', 'resp')
    .option(
      '-t, --target <HOST:PORT>',
      'server; repeat to spread connections (default 127.0.0.1:7379, http :7380)',
      collect,
      [],
    )
    .option(
      '--store <LIST>',
      'lsm, bitcask or lsm,bitcask: start a node of each in turn, in a temporary directory, and compare them',
    )
    .addOption(new Option('--user <NAME>', 'user to log in as').env('CASKADE_USER'))
    .addOption(new Option('--password <TEXT>', 'password of the server').env('CASKADE_PASSWORD'))
    .option('--tls', 'use TLS (default 127.0.0.1:9379, http :9380); the next three flags imply it')
    .option('--tls-ca-file <FILE>', 'trusted CA certificates (default: the Node.js root CAs)')
    .option('--tls-cert-file <FILE>', 'client certificate')
    .option('--tls-key-file <FILE>', 'private key of the client certificate')
    .optionsGroup('Data:')
    .option('-r, --records <N>', 'number of records', '100K')
    .option('--field-count <N>', 'fields per record (stored together as one value)')
    .option('--field-bytes <N>', 'bytes per field')
    .option('--value-bytes <N>', 'bytes per value, instead of fields')
    .option('--key-prefix <TEXT>', 'prefix of all keys', 'user')
    .option('--distribution <NAME>', "uniform, zipfian, latest or hotspot (default: the workload's)")
    .option('--hotspot-records <FRACTION>', 'hotspot: share of the records that is hot', '0.2')
    .option('--hotspot-operations <FRACTION>', 'hotspot: share of the operations that use hot records', '0.8')
    .option('--scan-length-max <N>', 'longest scan')
    .option('--seed <N>', 'the same seed gives the same operations on each connection', '1')
    .optionsGroup('Load:')
    .option('-c, --connections <N>', 'connections', '50')
    .option('-P, --pipeline <N>', 'operations in flight on each connection', '1')
    .option('--read-batch <N>', 'keys that one read asks for (MGET, POST /api/v1/kv/batch)', '1')
    .option('--rate <N>', 'operations per second, sent on schedule (open loop); latency counts from the scheduled time')
    .option('-n, --operations <N>', 'end the run after this many operations')
    .option('-d, --duration <TIME>', 'end the run after this time (default 10s)')
    .option('--warmup <TIME>', 'warm-up time at the start of the run, which the report leaves out', '1s')
    .option('--timeout <TIME>', 'close a connection that does not answer for this long', '10s')
    .option(
      '--reconnect <TIME>',
      'end the run when no connection was possible for this long; 0: as soon as all are lost',
      '30s',
    )
    .optionsGroup('Verification:')
    .option(
      '--verify',
      'check every answer: values carry key, sequence and checksum; count wrong, corrupt, stale and lost ones',
    )
    .option('--verify-only', 'only read every record and check it against --state')
    .option(
      '--state <FILE>',
      'file that says which writes were acknowledged: read at the start if it exists, written at the end',
    )
    .optionsGroup('Reports:')
    .option('--json', 'print results as one JSON object per line; progress goes to stderr')
    .option('--quiet', 'do not print progress each second')
    .option('--hgrm <FILE>', 'percentile distribution for the HdrHistogram plotter')
    .option('--html <FILE>', 'report with plots in one self-contained file')
    .option(
      '--fail-if <CONDITION>',
      "exit 1 if this condition is met: 'p99>10ms', 'read.p99.9>2ms', 'errors>0', 'ops/s<50K'; repeatable",
      collect,
      [],
    )
    .option('--bench <NAME>', "name of the result (default: the workload's)")
    .option('--subject <NAME>', 'name of what is measured (default: protocol and target)')
    .addHelpText(
      'after',
      '\nExit codes: 0 done; 1 a --fail-if condition is met or an answer was wrong; 2 wrong usage; 3 no server; ' +
        '130 interrupted',
    )
    .exitOverride()
    .allowExcessArguments(false)
    .configureOutput({ writeErr: () => {} })
}

/**
 * Parses the load generator's command-line arguments, such as `['--workload', 'b']`, into settings for `runLoadgen`.
 * @throws `Error` if an option is unknown, invalid or contradicts another, or if a TLS file cannot be read.
 */
export const settingsFrom = (argv: readonly string[]): Settings =>
  settingsOf(command().parse(argv, { from: 'user' }).opts<RawOptions>())

/**
 * Runs the load generator's command line in this process. `argv` holds only the arguments, and aborting `signal` ends
 * the run early with a partial report. Errors are printed through `output.note`.
 *
 * Resolves to the exit code:
 * - 0: success
 * - 1: a `--fail-if` condition was met, a reply was wrong, or `--verify-only` could not read every record
 * - 2: a usage error or an unusable file
 * - 3: the server was unreachable or refused the initial read
 * - 130: interrupted
 */
export async function loadgenMain(argv: readonly string[], output: Output, signal: AbortSignal): Promise<number> {
  const program = command()
  program.configureOutput({ writeOut: (text) => output.out(text.trimEnd()) })
  try {
    program.parse(argv, { from: 'user' })
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error
    // The value of a misspelt `--name=value` may be a password.
    const message = error.message
      .replace(/(unknown option '--[^=']*)=.*/s, "$1'")
      .replace(/(?!\n)[\p{Cc}\p{Bidi_Control}]/gu, encodeURIComponent)
    if (error.exitCode !== 0) output.note(`${message}\nSee loadgen --help`)
    return error.exitCode === 0 ? 0 : exitUsage
  }
  try {
    const settings = settingsOf(program.opts<RawOptions>())
    if (settings.stores.length > 0) return await runOnStores(settings, output, signal)
    const { code } = await runLoadgen(settings, output, signal)
    return code
  } catch (error) {
    output.note(output.paint.red((error as Error).message))
    return error instanceof PreflightError ? exitServerGone : exitUsage
  }
}
