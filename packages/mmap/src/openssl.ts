import { loadKoffi, unavailableReason } from './native.js'

/**
 * Raw bindings to AES-256-GCM in Node's built-in OpenSSL. For a short message, reusing a context takes a tenth of the
 * time of `createCipheriv`.
 *
 * Pointers are plain numbers, and nothing is checked: a wrong address can crash the process. `init`, `update`, `final`
 * and `control` return 1 on success.
 */
export interface OpenSsl {
  /** The pointer that `EVP_aes_256_gcm()` returns, to pass as the `cipher` of `init`. */
  readonly aes256Gcm: number
  /** Allocates a cipher context (`EVP_CIPHER_CTX_new`). Release it with `freeContext`. */
  newContext(): number
  /** Frees a cipher context (`EVP_CIPHER_CTX_free`). */
  freeContext(context: number): void
  /** Sets a context's cipher, key and nonce (`EVP_CipherInit_ex`). `encrypts` is 1 to encrypt, and 0 to decrypt. */
  init(context: number, cipher: number, engine: number, key: number, nonce: number, encrypts: number): number
  /**
   * Processes `length` bytes from `source` into `target` (`EVP_CipherUpdate`). `written` points to an int for the
   * output length.
   */
  update(context: number, target: number, written: number, source: number, length: number): number
  /** Finishes a message (`EVP_CipherFinal_ex`). When decrypting, it fails if the authentication tag does not match. */
  final(context: number, target: number, written: number): number
  /** Runs a control command (`EVP_CIPHER_CTX_ctrl`), such as getting or setting the authentication tag. */
  control(context: number, command: number, length: number, bytes: number): number
  /** Returns the address of the array's first byte. The address stays valid while the array is alive. */
  addressOf(bytes: Uint8Array): number
}

let bindings: OpenSsl | null | undefined

/**
 * Returns the OpenSSL bindings, or `undefined` if this package is unavailable or the runtime does not export Node's
 * OpenSSL.
 */
export function openSsl(): OpenSsl | undefined {
  if (bindings === undefined) bindings = bind()
  return bindings ?? undefined
}

function bind(): OpenSsl | null {
  // In Bun and Deno, these symbol names would resolve to another library.
  if (unavailableReason() !== undefined || 'bun' in process.versions || 'deno' in process.versions) return null
  try {
    const koffi = loadKoffi()
    const program = koffi.load(null)
    const pointer = 'intptr_t'
    return {
      aes256Gcm: program.func('EVP_aes_256_gcm', pointer, [])(),
      newContext: program.func('EVP_CIPHER_CTX_new', pointer, []),
      freeContext: program.func('EVP_CIPHER_CTX_free', 'void', [pointer]),
      init: program.func('EVP_CipherInit_ex', 'int', [pointer, pointer, pointer, pointer, pointer, 'int']),
      update: program.func('EVP_CipherUpdate', 'int', [pointer, pointer, pointer, pointer, 'int']),
      final: program.func('EVP_CipherFinal_ex', 'int', [pointer, pointer, pointer]),
      control: program.func('EVP_CIPHER_CTX_ctrl', 'int', [pointer, 'int', 'int', pointer]),
      addressOf: (bytes) => Number(koffi.address(bytes)),
    }
  } catch {
    return null
  }
}
