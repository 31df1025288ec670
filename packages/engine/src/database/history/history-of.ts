import { CaskadeError } from '../../errors.js'
import type { Store } from '../../store.js'
import type { StoreHistory } from '../../store-history.js'

async function refuse(): Promise<never> {
  throw new CaskadeError(
    'CASKADE_WRONG_STORE',
    'a bitcask store has no history, which needs its keys in order: turn it into an lsm store with "caskade convert"',
  )
}

const none: StoreHistory = {
  set: async (settings) => (settings === false ? undefined : refuse()),
  status: async () => ({ isOn: false }),
  read: refuse,
}

/** That of a Bitcask store is off, and refuses all else. */
export const historyOf = (store: Pick<Store, 'catalog'>): StoreHistory => store.catalog?.history ?? none
