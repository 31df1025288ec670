import { ciCases } from '@caskade/engine/testing'
import { bucketKinds } from '@caskade/server/bucket-kinds'
import { createTestCluster } from '@caskade/server/testing'
import { describe, expect, onTestFinished, test } from 'vitest'
import { card, hasChromium, showView } from './browser.js'
import { expectAccessible, pageOpener } from './page-checks.js'

describe.skipIf(!hasChromium)('the admin page in an outage', () => {
  const open = pageOpener()

  test.each(ciCases(bucketKinds, 0))(
    'with two of three nodes dead it agrees with the status, and later withdraws its advice ($name)',
    async (kind) => {
      const cluster = await createTestCluster({ nodes: 3, defaultBucket: kind.name })
      onTestFinished(() => cluster.close())
      const url = `http://127.0.0.1:${cluster.node(1).server.http.port}`
      const { page } = await open(`${url}/#/ring`)
      const health = card(page, 'Health')
      await health.getByText('Any one node can fail').waitFor()
      await cluster.kill(3)
      await card(page, 'What happened')
        .getByText(/Other nodes now lead the \d partitions of node 3/)
        .waitFor()
      await cluster.kill(2)
      await health.getByText(/Node 2 has been dead.*All 16 partitions have no leader/).waitFor()
      const { summary } = (await (await fetch(`${url}/api/v1/cluster`)).json()) as { summary: string[] }
      const atRisk =
        'The latest writes may be only on nodes 2 and 3, and are not lost while their data directories are intact: start them again.'
      expect(summary).toContain(atRisk)
      const withoutNumbers = (text: string) => text.replace(/\d+/g, 'N')
      await expect
        .poll(async () => withoutNumbers((await health.locator('p').textContent())!))
        .toBe(
          withoutNumbers(
            `Node 2 has been dead for 1 s. Node 3 has been dead for 1 s. ${summary.join(' ')} This page has no current figures or logs of nodes 2 and 3.`,
          ),
        )
      expect(
        await card(page, 'Nodes')
          .getByText(/^Leads/)
          .allTextContents(),
      ).toEqual([expect.stringMatching(/^Leads 0 of/), ...Array(2).fill('Leads none of its 16 partitions')])
      expect(await page.locator('svg.ring').getAttribute('aria-label')).toContain('Node 1 leads 0. Node 2 is dead.')
      expect(await card(page, 'What happened').getByRole('listitem').allTextContents()).not.toContainEqual(
        expect.stringContaining('partitions of node 2'),
      )

      await showView(page, 'Logs')
      const warning = (node: number) =>
        page
          .getByRole('listitem')
          .filter({ hasText: `Node ${node} is dead.` })
          .first()
      await warning(3).getByText('What to do:').waitFor()
      await cluster.restart(3)
      await warning(3).getByText('its advice no longer applies').waitFor()
      await warning(2).getByText('What to do:').waitFor()
      await expectAccessible(page)
      await cluster.restart(2)
      await health.getByText('Any one node can fail').waitFor()
      await expect.poll(() => page.getByText(/start it|start them/).count()).toBe(0)
    },
  )
})
