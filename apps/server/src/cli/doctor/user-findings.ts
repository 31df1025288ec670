import type { Checkup } from '../../admin/checkup.js'
import { nodeNames } from '../../admin/node-names.js'
import type { UserRisk } from '../../redis/users/users.js'
import type { Finding } from './finding.js'

const warnings: Record<UserRisk, [text: string, advice: string]> = {
  'open-default': [
    'There are users, but a client without a login has full access',
    'Create an administrator, then run "caskade user put default off".',
  ],
  'shared-secret': [
    'There are users, but whoever knows the password can join as a node',
    'Start all nodes with --cluster-secret-file, and without --peer-tls optional.',
  ],
  'unlocked-default': [
    'The default user is unlocked, and has full access regardless of its rules,',
    'When an administrator can log in again, start without --unlock-default-user.',
  ],
}

/** Warns of settings that let a client bypass user permissions. */
export const userFindings = (checkups: readonly Checkup[]): Finding[] =>
  Object.entries(warnings).flatMap(([risk, [text, advice]]): Finding[] => {
    const nodes = checkups.filter(({ userRisks }) => userRisks?.includes(risk as UserRisk)).map(({ node }) => node)
    return nodes.length === 0 ? [] : [{ level: 'warning', text: `${text} at ${nodeNames(nodes)}.`, advice }]
  })
