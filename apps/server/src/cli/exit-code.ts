/** The process exit codes, documented in docs/reference/cli.md. */
export const exitCode = {
  ok: 0,
  /** A missing record, a failed condition, a rejected request, or any other failure. */
  failed: 1,
  /** Invalid flags, environment variables, config file or arguments. Nothing was done. */
  usage: 2,
  /** No node responds. */
  cannotConnect: 3,
  /** The data is corrupt. */
  corruption: 4,
  /** Another process uses the data directory. */
  locked: 5,
} as const

export type ExitCode = (typeof exitCode)[keyof typeof exitCode]

/** Ends the command with this message and exit code. */
export class CliError extends Error {
  override readonly name = 'CliError'
  readonly exitCode: ExitCode

  constructor(code: ExitCode, message: string) {
    super(message)
    this.exitCode = code
  }
}

/** No response was received. The node may still have executed the request. */
export class ConnectionError extends CliError {
  constructor(message: string) {
    super(exitCode.cannotConnect, message)
  }
}
