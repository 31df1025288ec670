import type { LiveNode } from '../src/admin/live/update.js'
import { portsFor } from '../src/routing/member/client-ports.js'

type Addresses = Pick<LiveNode, 'resp' | 'http' | 'tls'>

const isTls = location.protocol === 'https:'

/** Returns a node's TLS addresses if this page was loaded over HTTPS, and otherwise its plaintext addresses. */
export const portsOf = (node: Addresses) => portsFor(node, isTls)

/**
 * Returns the URL of a node's admin page, or `undefined` if the node has no port for this page's scheme (HTTP or
 * HTTPS).
 */
export function pageOf(node: Addresses): string | undefined {
  const http = portsOf(node)?.http
  return http && `${location.protocol}//${http}/`
}
