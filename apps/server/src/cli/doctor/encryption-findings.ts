import type { Checkup } from '../../admin/checkup.js'
import { nodeNames } from '../../admin/node-names.js'
import type { Finding } from './finding.js'

/**
 * Warns if only some nodes encrypt their files. Records are replicated, so an unencrypted node exposes the data that
 * the others protect.
 */
export function* encryptionFindings(checkups: readonly Checkup[]): Generator<Finding> {
  const plain = checkups.filter(({ isEncrypted }) => isEncrypted !== true).map(({ node }) => node)
  if (plain.length > 0 && plain.length < checkups.length)
    yield {
      level: 'warning',
      text: `The files of ${nodeNames(plain)} are not encrypted, but the files of the other nodes are.`,
      advice:
        'To encrypt them, take one node at a time: stop it, run "caskade key rewrite", and start it with ' +
        '--encryption-key-file.',
    }
}
