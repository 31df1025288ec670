// Runs before each test file. A test fails if a port, client or cluster that it has closed still held anything.
import { leakCheck } from '@caskade/engine/internal'
import { afterAll, beforeEach } from 'vitest'
import { LeakDetector } from './leak-detector.js'

const detector = new LeakDetector()
leakCheck.expectZero = (owner, counts) => detector.expectZero(owner, counts)

// Hooks of this kind run in reverse order, so this one follows those with which a test closes its nodes.
beforeEach(({ onTestFinished }) => onTestFinished(() => detector.check()))
afterAll(() => detector.check())
