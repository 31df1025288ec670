import { writeFileSync } from 'node:fs'
import type { Target } from '@caskade/client/internal'
import type { Driver } from './driver.js'
import { failStats, failures } from './fail-if.js'
import { HttpDriver } from './http-driver.js'
import { planChooser } from './key-chooser.js'
import { KeyCodec } from './key-codec.js'
import { RunStream, SweepStream } from './operation-stream.js'
import { type PhaseOptions, type PhaseResult, runPhase, type Sample } from './phase-run.js'
import { preflight } from './preflight.js'
import { hgrmFiles } from './report-hgrm.js'
import { htmlReport } from './report-html.js'
import { jsonLines } from './report-json.js'
import { type PhaseSummary, summarize } from './report-summary.js'
import { liveLine, type Paint, textReport } from './report-text.js'
import { RespDriver } from './resp-driver.js'
import { shareOf } from './schedule.js'
import { describeSettings, type Settings } from './settings.js'
import { verifierFor, writeStateFile } from './state-file.js'
import { ValueWriter } from './value-codec.js'
import type { Verifier } from './verifier.js'
import { insertOperation, readOperation } from './workload.js'

const exitOk = 0
/**
 * Exit code if a `--fail-if` condition was met, a reply was wrong, or some records could not be read for verification.
 */
const exitFailed = 1
export const exitUsage = 2
/** Exit code if the preflight check failed, or no connection was possible for `reconnectMs`. */
export const exitServerGone = 3
const exitInterrupted = 130

/** Where the load generator prints. Each call passes one or more lines, without a final line break. */
export interface Output {
  /** Prints results, and progress unless `--json` is set. The command line uses standard output. */
  out: (text: string) => void
  /** Prints error messages, and progress if `--json` is set. The command line uses standard error. */
  note: (text: string) => void
  /** Functions that colour the text. */
  paint: Paint
}

/** The result of `runLoadgen`. */
export interface LoadgenResult {
  /**
   * Exit code: 0 for success, 1 if a `--fail-if` condition was met or verification failed, 3 if the server became
   * unreachable, or 130 if the run was interrupted.
   */
  code: number
  /** One summary for each phase that ran, in order. */
  summaries: PhaseSummary[]
}

/**
 * Runs the configured phases against `settings.targets`, prints their reports and writes the report and state files.
 * Aborting `signal` ends the run early. Failed operations are counted in the result, and do not reject the promise.
 * @throws `PreflightError` if the first target is unreachable, speaks another protocol, or refuses a read.
 * @throws `Error` if the state file is unusable or does not match the settings, or if a file cannot be written.
 */
export async function runLoadgen(settings: Settings, output: Output, signal: AbortSignal): Promise<LoadgenResult> {
  const verifier = settings.verify ? verifierFor(settings) : undefined
  const run = new LoadgenRun(settings, output, verifier, signal)
  await preflight(settings.targets[0]!, settings.protocol, run.driverFor(settings.targets[0]!), settings.timeoutMs)
  const phases = settings.phase === 'both' ? (['load', 'run'] as const) : [settings.phase]
  const summaries: PhaseSummary[] = []
  let code = exitOk
  for (const [i, phase] of phases.entries()) {
    const result = await runPhase(run.phaseOptions(phase))
    const summary = run.report(phase, result)
    summaries.push(summary)
    const final = i === phases.length - 1 || summary.outcome !== 'complete'
    if (final) writeReports(settings, result, summaries)
    code = Math.max(code, exitCodeOf(settings, summary, result, final, output))
    result.latencies.close()
    if (summary.outcome !== 'complete' || signal.aborted) break
  }
  if (verifier !== undefined && settings.stateFile !== undefined && settings.phase !== 'verify') {
    writeStateFile(settings.stateFile, settings, verifier)
  }
  return { code, summaries }
}

function exitCodeOf(
  settings: Settings,
  summary: PhaseSummary,
  result: PhaseResult,
  final: boolean,
  output: Output,
): number {
  const latencies = result.latencies.distributions()
  const stats = failStats(summary, (operation, percentile) => latencies.get(operation)?.percentileUs(percentile))
  const failed = final ? failures(settings.failIf, stats) : []
  for (const message of failed) output.note(output.paint.red(message))
  if ((summary.verify?.violationCount ?? 0) > 0) return exitFailed
  if (summary.outcome === 'interrupted') return exitInterrupted
  if (summary.outcome === 'server-gone') return exitServerGone
  const unverified = summary.phase === 'verify' && summary.errorCount > 0
  return failed.length > 0 || unverified ? exitFailed : exitOk
}

function writeReports(settings: Settings, result: PhaseResult, summaries: PhaseSummary[]): void {
  if (settings.hgrmFile !== undefined) {
    for (const [path, text] of hgrmFiles(settings.hgrmFile, result.latencies.distributions())) writeFileSync(path, text)
  }
  if (settings.htmlFile !== undefined) writeFileSync(settings.htmlFile, htmlReport(summaries))
}

class LoadgenRun {
  readonly #settings: Settings
  readonly #output: Output
  readonly #verifier: Verifier | undefined
  readonly #signal: AbortSignal
  readonly #keys: KeyCodec
  readonly #values: ValueWriter
  #startedAt = ''

  constructor(settings: Settings, output: Output, verifier: Verifier | undefined, signal: AbortSignal) {
    this.#settings = settings
    this.#output = output
    this.#verifier = verifier
    this.#signal = signal
    this.#keys = new KeyCodec(settings.keyPrefix)
    this.#values = new ValueWriter(settings.valueBytes, settings.verify && settings.phase !== 'verify', settings.seed)
  }

  driverFor(target: Target): Driver {
    const { user, password, protocol, records } = this.#settings
    const shared = { keys: this.#keys, values: this.#values, user, password, keepValues: this.#verifier !== undefined }
    if (protocol === 'resp') return new RespDriver(shared)
    return new HttpDriver({ ...shared, host: `${target.host}:${target.port}`, recordCount: records })
  }

  phaseOptions(phase: PhaseSummary['phase']): PhaseOptions {
    const { connections, pipeline, readBatch, seed, targets, timeoutMs, reconnectMs } = this.#settings
    this.#startedAt = new Date().toISOString()
    return {
      targets,
      connections,
      pipeline,
      readBatch,
      seed,
      timeoutMs,
      reconnectMs,
      ...(phase === 'run' ? this.#runPhaseOptions() : this.#sweepPhaseOptions(phase)),
      driverFor: (target) => this.driverFor(target),
      verifier: this.#verifier,
      keyOf: (record) => this.#keys.keyOf(record),
      onInterval: (sample) => this.#printProgress(sample),
      signal: this.#signal,
    }
  }

  report(phase: PhaseSummary['phase'], result: PhaseResult): PhaseSummary {
    const { bench, subject, rate, json } = this.#settings
    const summary = summarize(
      {
        bench,
        subject,
        phase,
        startedAt: this.#startedAt,
        rate: phase === 'run' ? rate : undefined,
        verified: this.#verifier !== undefined && phase !== 'load',
        settings: describeSettings(this.#settings, phase),
      },
      result,
    )
    if (json) for (const line of jsonLines(summary)) this.#output.out(line)
    else this.#output.out(textReport(summary, this.#output.paint))
    return summary
  }

  #runPhaseOptions() {
    const { workload, records, hotspot, seed, readBatch, operations, durationMs, warmUpMs, rate } = this.#settings
    const plan = planChooser(workload.distribution, records, this.#recordsExpected(), hotspot)
    return {
      warmUpMs,
      durationMs,
      ...(rate === undefined ? {} : { rate }),
      streamFor: (position: { index: number; connections: number }) =>
        new RunStream(workload, plan, seed, position, readBatch),
      quotaFor: (position: { index: number; connections: number }) =>
        shareOf(operations, position.index, position.connections),
    }
  }

  /**
   * Returns the size of the key space, with room for twice the expected inserts, as in YCSB. Without an operation
   * count, the size is twice the loaded records.
   */
  #recordsExpected(): number {
    const { workload, records, operations } = this.#settings
    const share = workload.proportions[insertOperation]
    if (share === 0) return records
    return operations === Number.POSITIVE_INFINITY ? records * 2 : records + Math.ceil(operations * share * 2)
  }

  #sweepPhaseOptions(phase: 'load' | 'verify') {
    const records = phase === 'load' ? this.#settings.records : this.#verifier!.records
    return {
      warmUpMs: 0,
      durationMs: Number.POSITIVE_INFINITY,
      readBatch: 1,
      streamFor: (position: { index: number; connections: number }) =>
        new SweepStream(phase === 'load' ? insertOperation : readOperation, position),
      quotaFor: (position: { index: number; connections: number }) => SweepStream.share(records, position),
    }
  }

  #printProgress(sample: Sample): void {
    const { quiet, json } = this.#settings
    if (quiet) return
    const line = liveLine(sample, this.#output.paint)
    if (json) this.#output.note(line)
    else this.#output.out(line)
  }
}
