import { CaskadeError } from '../../errors/errors.js'
import type { Store } from '../../interface/store.js'
import type { StoreHistory } from '../../interface/store-history.js'

async function refuse(): Promise<never> {
  throw new CaskadeError(
    'CASKADE_WRONG_STORE',
    'a bitcask store does not support history, which needs ordered keys: ' +
      'turn it into an lsm store with "caskade convert"',
  )
}

const none: StoreHistory = {
  set: async (settings) => (settings === false ? undefined : refuse()),
  status: async () => ({ isOn: false }),
  read: refuse,
}

/**
 * Returns a store's history (change log). For a Bitcask store the history is always off, and enabling or reading it
 * fails with `CASKADE_WRONG_STORE`.
 */
export const historyOf = (store: Pick<Store, 'catalog'>): StoreHistory => store.catalog?.history ?? none
