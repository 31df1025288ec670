import { statSync } from 'node:fs'
import { type PasswordName, readPasswordFile } from './load-config.js'
import { checkRenewal, type PemPaths, type Pems, readPems } from './pem-files.js'
import type { Config } from './resolve-config.js'

/*
 * Reloads credentials from their files, because a command may run for longer than its certificate or password is valid.
 */

export interface Credentials {
  readonly password: string | undefined
  readonly tls: Pems | undefined
}

/**
 * Returns a function that yields the current credentials, rereading any files that have changed. `first` holds the
 * credentials that were read at startup.
 */
export function renewedCredentials(
  first: Credentials,
  config: Config,
  name: PasswordName,
  pemPaths: PemPaths,
): () => Credentials {
  const path = config.optionalText(`${name}-file`)
  const password = renewed(first.password, [path], () => readPasswordFile(path!))
  const tls = renewed(first.tls, first.tls === undefined ? [] : Object.values(pemPaths), (current) => {
    const next = readPems(pemPaths)
    checkRenewal(current!, next, pemPaths, Date.now())
    return next
  })
  return () => ({ password: password(), tls: tls() })
}

function renewed<T>(first: T, paths: readonly (string | undefined)[], read: (current: T) => T): () => T {
  let current = first
  let currentStamp = ''
  return () => {
    try {
      const files = paths.flatMap((path) => (path === undefined ? [] : statSync(path)))
      const stamp = files.map(({ ino, size, ctimeMs }) => `${ino} ${size} ${ctimeMs}`).join()
      // Reread only regular files, because a pipe can be read only once.
      if (stamp !== currentStamp && files.every((file) => file.isFile())) current = read(current)
      currentStamp = stamp
    } catch {
      // The files are being replaced, or are not valid yet. Keep the current value, and retry on the next call.
    }
    return current
  }
}
