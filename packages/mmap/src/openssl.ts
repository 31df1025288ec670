import { loadKoffi, unavailableReason } from './native.js'

/**
 * AES-256-GCM of the OpenSSL that is part of Node. Pointers are numbers. The calls return 1 on success. A context that is used
 * again takes a tenth of the time of `createCipheriv` for a short message.
 */
export interface OpenSsl {
  /** `EVP_aes_256_gcm()` */
  readonly aes256Gcm: number
  newContext(): number
  freeContext(context: number): void
  init(context: number, cipher: number, engine: number, key: number, nonce: number, encrypts: number): number
  update(context: number, target: number, written: number, source: number, length: number): number
  final(context: number, target: number, written: number): number
  control(context: number, command: number, length: number, bytes: number): number
  /** Of the first byte. It stays the same as long as the array is alive. */
  addressOf(bytes: Uint8Array): number
}

let bindings: OpenSsl | null | undefined

/** `undefined`: koffi cannot be loaded, or this program does not export OpenSSL. */
export function openSsl(): OpenSsl | undefined {
  if (bindings === undefined) bindings = bind()
  return bindings ?? undefined
}

function bind(): OpenSsl | null {
  // In other runtimes these names would be those of another library.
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
