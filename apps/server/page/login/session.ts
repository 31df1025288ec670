import { forgetKept, Shared } from '../shared-state.js'

export interface Session {
  /** The user who has logged in, and the header with that login. Both are absent if the node has asked for none. */
  name?: string
  authorization?: string
  /** Whether the page shows the login form, with the `reason`. */
  isEnded?: boolean
  reason?: string
}

const storageKey = 'session'

/** It is kept in the tab's `sessionStorage`, so it survives a reload. Unlike a cookie, no other site can make use of it. */
export const session: Shared<Session> = new Shared(JSON.parse(sessionStorage.getItem(storageKey) ?? '{}'))

export function setSession(next: Session): void {
  if (next.isEnded) sessionStorage.removeItem(storageKey)
  else sessionStorage.setItem(storageKey, JSON.stringify(next))
  forgetKept()
  session.value = next
}

export const endSession = (reason: string): void => setSession({ isEnded: true, reason })
