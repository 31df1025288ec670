import { MessageChannel, type Worker } from 'node:worker_threads'
import { type Cancel, dedicatedMemoryBytes, realRuntime, requireSpareFiles } from '@caskade/engine/internal'
import { startWorker } from '../../../installed-files.js'
import { isNode } from '../../../node-flags.js'
import type { ThreadData, ThreadJob, ThreadMessage } from './thread-messages.js'

/** Idle time after which the thread is stopped to free its memory. Starting it again takes up to a second. */
const idleMs = 60_000

export interface ThreadListener {
  onMessage(message: ThreadMessage): void
  onError(error: Error): void
}

/**
 * Owns the worker thread that runs commands too expensive for a leader's event loop. Starts the thread on demand, and
 * stops it when idle. Runs one job at a time.
 */
export class LargeThread {
  #running: (ThreadData & { readonly worker: Worker }) | undefined
  #listener: ThreadListener | undefined
  #cancelIdle: Cancel | undefined

  begin(job: ThreadJob, listener: ThreadListener): void {
    this.#cancelIdle?.()
    this.#listener = listener
    try {
      this.#running ??= this.#start()
      this.#running.worker.postMessage(job)
    } catch (error) {
      this.fail(error as Error)
    }
  }

  #start(): ThreadData & { readonly worker: Worker } {
    requireSpareFiles('start the thread for large commands')
    const { port1, port2 } = new MessageChannel()
    const responseFlag = new Int32Array(new SharedArrayBuffer(4))
    const workerData: ThreadData = {
      port: port2,
      responseFlag,
      memoryLimitBytes: isNode ? dedicatedMemoryBytes() : undefined,
    }
    const options = { execArgv: [], workerData, transferList: [port2] }
    const worker = startWorker(new URL('./large-worker.js', import.meta.url), options)
    const isCurrent = (): boolean => this.#running?.worker === worker
    worker.on('message', (message: ThreadMessage) => isCurrent() && this.#listener?.onMessage(message))
    worker.on('error', (error: Error) => isCurrent() && this.fail(error))
    worker.unref()
    return { ...workerData, port: port1, worker }
  }

  /** Stops the thread, and reports `error` to the current job. */
  fail(error: Error): void {
    const listener = this.#listener
    this.stop()
    listener?.onError(error)
  }

  /** Responds to the thread's latest message, and wakes the blocked thread. */
  respond(response: unknown, transferred: ArrayBuffer[] = []): void {
    if (this.#running === undefined) return
    const { port, responseFlag } = this.#running
    port.postMessage(response, transferred)
    Atomics.store(responseFlag, 0, 1)
    Atomics.notify(responseFlag, 0)
  }

  /** Call when the worker thread has finished its command. Starts the timer that stops the thread if it stays idle. */
  markIdle(): void {
    this.#listener = undefined
    this.#cancelIdle = realRuntime.after(idleMs, () => this.stop())
  }

  stop(): void {
    this.#cancelIdle?.()
    this.#running?.port.close()
    void this.#running?.worker.terminate()
    this.#running = this.#listener = undefined
  }
}
