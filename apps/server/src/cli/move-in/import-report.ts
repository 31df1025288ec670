import { countOf, countText } from '../../number-text.js'
import type { CommandContext } from '../command-context.js'
import { CliError, type ExitCode, exitCode } from '../exit-code.js'
import { createProgress, type Progress } from '../output/progress.js'
import { printable } from '../output/terminal-text.js'
import type { LoadCounts, LoadRules } from './key-loader.js'

const warningsMax = 100

/**
 * Prints the progress, warnings and summary of an import from Redis. It also supplies the `LoadRules`, which decide
 * whether an incompatible key stops the import or is only listed.
 */
export class ImportReport {
  readonly isDryRun: boolean
  /**
   * Whether incompatible keys and commands are only listed, as with `--dry-run` or `--skip`, instead of stopping the
   * import.
   */
  readonly continuesOnError: boolean
  readonly rules: LoadRules
  /**
   * Rules for loading a file that has already been validated. They ignore incompatible keys, which the validation has
   * reported.
   */
  readonly rulesAfterCheck: LoadRules
  #incompatibleCount = 0
  readonly #warnings = new Set<string>()
  #progress: Progress | undefined
  readonly #context: CommandContext
  readonly #startMs = performance.now()

  constructor(context: CommandContext, valueBytesMax: number, holdsExpiry: boolean) {
    this.#context = context
    this.isDryRun = context.config.boolean('dry-run')
    this.continuesOnError = this.isDryRun || context.config.boolean('skip')
    this.rules = {
      valueBytesMax,
      holdsExpiry,
      onIncompatible: (message, isDamaged) => this.#handleIncompatible(message, isDamaged),
      onRefused: (message) => this.#handleIncompatible(message),
      onWarning: (message) => this.#warn(message),
      onProgress: (done, total, keys) => this.#progress?.update(done, total, keys),
    }
    this.rulesAfterCheck = { ...this.rules, onIncompatible() {} }
    if (context.config.resolved.get('format')?.source === 'flag' && context.config.text('format') !== 'rdb')
      throw new CliError(exitCode.usage, '--format does not apply to Redis data: leave it out')
    for (const flag of ['key', 'key-prefix'] as const)
      if (context.config.resolved.get(flag)?.source === 'flag')
        throw new CliError(exitCode.usage, `--${flag} does not apply to Redis data: leave it out`)
  }

  /** Prints a line to standard error. On a terminal, it erases the progress bar first. */
  print(message: string): void {
    const { err } = this.#context
    err.write(`${err.isTTY === true ? '\r\x1b[K' : ''}${printable(message)}\n`)
  }

  /** Shows a progress indicator while `work` runs. */
  async withProgress<T>(verb: string, work: () => Promise<T>): Promise<T> {
    const { err, config } = this.#context
    this.#progress = await createProgress(verb, err, config.boolean('progress'), () => performance.now())
    return work().finally(() => this.#progress?.stop())
  }

  /**
   * Prints why the validation of the source's keys starts over, and resets the count of incompatible keys, which will
   * be found again.
   */
  restart(reason: string): void {
    this.print(reason)
    this.#incompatibleCount = 0
  }

  #warn(message: string): void {
    if (this.#warnings.size > warningsMax || this.#warnings.has(message)) return
    this.print(
      `warning: ${this.#warnings.add(message).size > warningsMax ? 'further warnings are not shown' : message}`,
    )
  }

  #handleIncompatible(message: string, isDamaged = false): void {
    if (!this.continuesOnError)
      throw new CliError(
        isDamaged ? exitCode.corruption : exitCode.failed,
        `cannot import ${printable(message)}\n--dry-run lists everything that cannot be imported, and --skip ` +
          'leaves it out',
      )
    this.#incompatibleCount++
    this.print(`${this.isDryRun ? 'does not fit' : 'left out'}: ${message}`)
  }

  /** Prints the summary, and returns the exit code. `commands` is the number of commands applied after the snapshot. */
  end({ keys, expired, types }: LoadCounts, commands?: number): ExitCode {
    const { config, out } = this.#context
    const [seconds, unfit] = [(performance.now() - this.#startMs) / 1000, this.#incompatibleCount]
    const byType = Object.entries(types).map(([type, count]) => `${countText(count)} ${type}`)
    const parts = [
      `${this.isDryRun ? 'would import' : 'imported'} ${countOf(keys, 'key')}${keys > 0 ? ` (${byType.sort().join(', ')})` : ''}`,
      ...(commands === undefined ? [] : [`applied ${countOf(commands, 'command')}`]),
      ...(expired > 0 ? [`${countText(expired)} had expired`] : []),
      ...(unfit > 0 ? [`${countText(unfit)} ${this.isDryRun ? 'would not fit' : 'left out'}`] : []),
    ]
    const outcome = { keys, types, expired, unfit, commands, seconds, dryRun: this.isDryRun }
    out.write(config.text('output') === 'table' ? `${parts.join('; ')}\n` : `${JSON.stringify(outcome)}\n`)
    return this.isDryRun && unfit > 0 ? exitCode.failed : exitCode.ok
  }
}
