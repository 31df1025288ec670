/** The Redis port's counters since startup or the latest CONFIG RESETSTAT. */
export class RespCounters {
  connectionsAccepted = 0
  connectionsRejected = 0
  commands = 0
  bytesReceived = 0
  bytesSent = 0
  reads = 0
  writes = 0
  errorReplies = 0
  protocolErrors = 0
  authFailures = 0
  keyspaceHits = 0
  keyspaceMisses = 0
  slowReadersCut = 0
  largeCommands = 0
  unfinishedFramesCut = 0
  idleClosed = 0
  /** Number of connections that were closed because all clients together used too much memory. */
  clientsEvicted = 0
  /** The command rate between the last two calls of `sampleRate`. */
  commandsPerSecond = 0
  #sampledCommands = 0
  #sampledAtMs: number | undefined

  /** Updates `commandsPerSecond`. Call once per second. */
  sampleRate(nowMs: number): void {
    const ms = nowMs - (this.#sampledAtMs ?? nowMs - 1000)
    this.commandsPerSecond = Math.round((1000 * (this.commands - this.#sampledCommands)) / ms)
    this.#sampledCommands = this.commands
    this.#sampledAtMs = nowMs
  }

  reset(): void {
    this.#sampledCommands = 0
    for (const name of Object.keys(this) as (keyof this)[]) {
      if (typeof this[name] === 'number') (this[name] as number) = 0
    }
  }
}
