import { expect, test, vi } from 'vitest'
import { explainBlocked } from '../src/api/origins'

test('the console does not blame a firewall for an address that its own policy cannot allow', () => {
  const origins = ['http://[::1]:8080', 'http://[::1]:8081']
  vi.stubGlobal('location', { origin: origins[0] })
  expect(explainBlocked(origins[1]!, origins)).toContain('IPv6')
})
