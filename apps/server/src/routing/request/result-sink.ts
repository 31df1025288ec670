/**
 * Receives the outcome of a request for one key. One of its methods is called once, possibly before the request's
 * submission returns. They must neither throw nor submit requests, because the cluster node may be calling them.
 */
export interface ResultSink<T> {
  succeeded(result: T): void
  failed(error: unknown): void
}

/** Adapts a submission to a promise. `submit` may throw instead of calling its sink. */
export const resultFrom = <T>(submit: (sink: ResultSink<T>) => void): Promise<T> =>
  new Promise((succeeded, failed) => submit({ succeeded, failed }))

export function settleWith<T>(sink: ResultSink<T>, result: Promise<T>): void {
  result.then(
    (value) => sink.succeeded(value),
    (error: unknown) => sink.failed(error),
  )
}

/** Passes the results of a step to `sink`, after `convert`. An error that `convert` throws fails the request. */
export class ConvertingSink<From, To> implements ResultSink<From> {
  readonly #sink: ResultSink<To>
  readonly #convert: (result: From) => To

  constructor(sink: ResultSink<To>, convert: (result: From) => To) {
    this.#sink = sink
    this.#convert = convert
  }

  succeeded(result: From): void {
    let converted: To
    try {
      converted = this.#convert(result)
    } catch (error) {
      this.#sink.failed(error)
      return
    }
    this.#sink.succeeded(converted)
  }

  failed(error: unknown): void {
    this.#sink.failed(error)
  }
}
