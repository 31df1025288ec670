import { strongKind } from '@caskade/server/bucket-kinds'
import { testRunbooks } from './runbook-suite.js'

testRunbooks(strongKind)
