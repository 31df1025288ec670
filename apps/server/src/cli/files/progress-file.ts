// Saves the progress of an import or export. It is kept in a file, so that the store contains only the user's keys.
import { createCipheriv, createDecipheriv, hash, randomBytes } from 'node:crypto'
import { closeSync, openSync, readFileSync, rmSync, statSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join, resolve } from 'node:path'
import { readLine } from '../../http/input/write-decoder.js'
import { JsonScanner } from '../../keyspace/json-scanner.js'
import type { Operation } from '../../keyspace/operations.js'
import { percentEncode } from '../../keyspace/percent-bytes.js'
import type { NodeClient } from '../client/node-client.js'

const digest = (data: string | Buffer) => hash('sha256', data).slice(0, 32)

/** Progress files older than this are ignored, because the records may have changed too much to resume. */
const ageMsMax = 7 * 86_400_000
/** Progress files larger than this are ignored. A real one holds little more than a cursor and a key. */
const fileBytesMax = 1 << 20

/**
 * A sample record that the node had when an import or export saved its progress. If the record is missing on resume,
 * the node is a different one or has lost writes.
 */
export interface Witness {
  /** The record's key, percent-encoded. */
  key: string
  valueDigest: string
}

/**
 * Returns a `Witness`, with which a resumed job checks that the node still has this write. Returns `undefined` if the
 * record could disappear for other reasons, such as expiry, or cannot be read back.
 */
function witnessOf({ type, key, value, expiresAt, ttlMs, siblings }: Operation): Witness | undefined {
  const expiresSoon = (expiresAt !== 0 && expiresAt < Date.now() + 60_000) || (ttlMs !== 0 && ttlMs < 60_000)
  if (type !== 'put' || expiresSoon || siblings !== undefined || key.length > 4096) return undefined
  return { key: percentEncode(key), valueDigest: digest(value) }
}

/**
 * Returns a `Witness`, with which a resumed job checks that the node still has the record on this NDJSON line. Returns
 * `undefined` if the record is unsuitable.
 */
export function witnessIn(line: Buffer): Witness | undefined {
  try {
    return witnessOf(readLine(new JsonScanner(line), Number.POSITIVE_INFINITY))
  } catch {
    // The line may not parse, because an embedding program can store records that the HTTP API rejects.
    return undefined
  }
}

/**
 * Checks that the node still has the sample record (`Witness`) from the saved progress, with the same value and written
 * at or after `sinceMs` by the node's clock.
 */
export async function hasWitness(client: NodeClient, { key, valueDigest }: Witness, sinceMs = 0): Promise<boolean> {
  const { status, headers, body } = await client.ask({
    path: `/api/v1/kv/${key}`,
    headers: { accept: 'application/octet-stream' },
    accept: [400, 404],
  })
  return status === 200 && digest(body) === valueDigest && Number(headers['caskade-timestamp'] ?? 0) >= sinceMs
}

/**
 * An encrypted file from which an interrupted import or export resumes. It is a hidden file beside the data file, or
 * failing that in the temporary directory. I/O errors are ignored, so without a usable file the job starts over.
 */
export class ProgressFile<State> {
  readonly #paths: readonly string[]
  readonly #key: Buffer
  #file: number | undefined
  #isCreated = false

  /**
   * `job` lists everything that must be unchanged for an import or export to resume. The progress file contains a
   * user's record key, so it is encrypted, with an encryption key derived from `job`.
   */
  constructor(dataPath: string, job: readonly unknown[]) {
    this.#paths = [
      join(dirname(dataPath), `.${basename(dataPath)}.progress`),
      join(tmpdir(), `caskade-${digest(resolve(dataPath))}.progress`),
    ]
    this.#key = hash('sha256', JSON.stringify(job), 'buffer')
  }

  read(): State | undefined {
    for (const path of this.#paths)
      try {
        const { uid, mtimeMs, size } = statSync(path)
        if (uid !== (process.getuid?.() ?? uid) || Date.now() - mtimeMs > ageMsMax || size > fileBytesMax) continue
        const [nonce, text, tag] = readFileSync(path, 'utf8')
          .split('\n', 3)
          .map((line) => Buffer.from(line, 'base64'))
        const decipher = createDecipheriv('aes-256-gcm', this.#key, nonce!, { authTagLength: 16 })
        decipher.setAuthTag(tag!)
        return JSON.parse(Buffer.concat([decipher.update(text!), decipher.final()]).toString()) as State
      } catch {}
    return undefined
  }

  /**
   * Overwrites the state in place with a single write, so that a killed process leaves either the old or the new state.
   */
  save(state: State): void {
    const nonce = randomBytes(12)
    const cipher = createCipheriv('aes-256-gcm', this.#key, nonce)
    const text = Buffer.concat([cipher.update(JSON.stringify(state)), cipher.final()])
    const content = [nonce, text, cipher.getAuthTag()].map((part) => `${part.toString('base64')}\n`).join('')
    if (!this.#isCreated) this.#file = this.#create()
    this.#isCreated = true
    try {
      if (this.#file !== undefined) writeSync(this.#file, content, 0)
    } catch {}
  }

  #create(): number | undefined {
    this.remove()
    for (const path of this.#paths)
      try {
        return openSync(path, 'wx', 0o600)
      } catch {}
    return undefined
  }

  close(): void {
    if (this.#file !== undefined) closeSync(this.#file)
    this.#file = undefined
  }

  remove(): void {
    this.close()
    for (const path of this.#paths)
      try {
        rmSync(path, { force: true })
      } catch {}
  }
}
