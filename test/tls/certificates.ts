import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { caskadePath } from '@caskade/server/processes'

/** Has `caskade cert` make an authority, and a certificate for 127.0.0.1 that clients can show too. */
export function makeCertificates(directory: string) {
  for (const words of [['init'], ['issue', 'node', '127.0.0.1']])
    execFileSync(process.execPath, [caskadePath, 'cert', ...words, '--cert-dir', directory])
  const [caFile, certFile, keyFile] = [
    join(directory, 'ca.crt'),
    join(directory, 'node.crt'),
    join(directory, 'node.key'),
  ]
  const read = (path: string) => readFileSync(path, 'utf8')
  return {
    files: { caFile, certFile, keyFile },
    pems: { ca: read(caFile), cert: read(certFile), key: read(keyFile) },
    secret: read(join(directory, 'cluster-secret')).trim(),
  }
}
