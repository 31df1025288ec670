import type { Buffer } from 'node:buffer'

/** Emits one process warning for each multi-master bucket that a client's change streams omit by default. */
export class OmittedBuckets {
  readonly #warned = new Set<string>()

  add(prefix: Buffer): void {
    const name = JSON.stringify(prefix.toString())
    if (this.#warned.has(name)) return
    this.#warned.add(name)
    process.emitWarning(
      `A Caskade change stream omits the keys of the multi-master bucket ${name}. To include them, pass since and ` +
        'multiMaster: true. To omit them without this warning, pass multiMaster: false.',
      { code: 'CASKADE_STREAM_OMITS_BUCKET' },
    )
  }
}
