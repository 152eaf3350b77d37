import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { expect, it, onTestFinished } from 'vitest'
import { selectLogDir } from './host-defaults.ts'

it('selects existing data, then a mounted volume, then the last candidate', () => {
  const root = mkdtempSync(`${tmpdir()}/naru-volumes-`)
  onTestFinished(() => rmSync(root, { recursive: true }))
  const [kafka, own] = [`${root}/kafka/data`, `${root}/data`]
  const select = (...mounts: string[]) => selectLogDir([kafka, own], ['/', ...mounts])
  expect(select()).toBe(own)
  expect(select(own, `${root}/kaf`)).toBe(own)
  expect(select(own, kafka)).toBe(kafka)
  expect(select(own, `${root}/kafka`)).toBe(kafka)
  mkdirSync(own)
  writeFileSync(`${own}/meta.properties`, '')
  expect(select(own, kafka)).toBe(own)
})
