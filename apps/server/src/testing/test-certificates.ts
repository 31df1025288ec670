import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createAuthority, issueCertificate, type KeyAndCertificate } from '../tls/certificate-authority.js'
import { temporaryDirectory } from './test-node.js'

const validity = (fromDay: number, toDay: number) => ({
  notBefore: new Date(Date.now() + fromDay * 86_400_000),
  notAfter: new Date(Date.now() + toDay * 86_400_000),
})

/** Creates a CA and a node certificate for 127.0.0.1, in files that are removed after the test. */
export async function testCertificates() {
  const directory = await temporaryDirectory()
  const authority = await createAuthority(validity(-1000, 1000))
  const files = {
    caFile: join(directory, 'ca.crt'),
    certFile: join(directory, 'node.crt'),
    keyFile: join(directory, 'node.key'),
  }
  /** Issues a certificate that is valid from `fromDay` to `toDay`, counted in days from now. */
  const issue = (hosts: string[] = [], fromDay = -1, toDay = 365) =>
    issueCertificate(authority, 'test', hosts, validity(fromDay, toDay))
  const install = ({ cert, key }: KeyAndCertificate) => {
    writeFileSync(files.certFile, cert)
    writeFileSync(files.keyFile, key, { mode: 0o600 })
  }
  writeFileSync(files.caFile, authority.cert)
  install(await issue(['127.0.0.1']))
  return { directory, ca: authority.cert, files, issue, install }
}
