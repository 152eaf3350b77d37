import { format } from 'node:util'
import { stderrLog } from '@naru/client/internal'
import { expect, it, vi } from 'vitest'
import { resolveConfig } from './config.ts'

it('without a logger, the errors from which an instance recovers go to stderr', () => {
  using report = vi.spyOn(stderrLog, 'report')
  const { logger } = resolveConfig({ applicationId: 'app', bootstrap: '' })
  const err = new Error('timeout')
  logger.warn('streams-commit-failed', { err })
  expect(report.mock.calls).toEqual([[err, { task: 'streams-commit', groupId: undefined }]])
})

it('without a logger, other warnings go to stderr too, each at a bounded rate', () => {
  using print = vi.spyOn(console, 'error').mockReturnValue()
  const { logger } = resolveConfig({ applicationId: 'app', bootstrap: '' })
  logger.warn('streams-join-before-first-version', { task: '0_0' })
  logger.warn('streams-join-before-first-version', { task: '0_1' })
  logger.warn('streams-late-record', { count: 1, offset: 2n })
  expect(print.mock.calls.map((call) => format(...call))).toEqual([
    '[naru] streams-join-before-first-version {"task":"0_0"}',
    '[naru] streams-late-record {"count":1,"offset":"2"}',
  ])
})
