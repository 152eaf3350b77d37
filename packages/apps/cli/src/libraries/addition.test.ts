import { expect, it } from 'vitest'
import { planAddition } from './addition.ts'

const available = Object.entries({
  internal: [],
  client: ['internal'],
  kafkajs: ['client'],
  cli: ['client'],
  testing: ['cli'],
}).map(([name, needs]) => ({ name, version: '2.0.0', needs }))

const specs = (version: string, ...names: string[]) =>
  Object.fromEntries(
    names.map((name) => [`@naru/${name}`, `file:vendor/naru-${name}-${version}.tgz`]),
  )
const add = (manifest: object, names: string[], isDev = false) =>
  planAddition(manifest, available, { names, isDev, vendor: 'vendor' }).manifest

it('adds a package with those that it needs, and keeps the rest of the manifest', () => {
  expect(add({ name: 'shop', dependencies: { kafkajs: '^2.2.4' } }, ['@naru/client'])).toEqual({
    name: 'shop',
    dependencies: { kafkajs: '^2.2.4', ...specs('2.0.0', 'client', 'internal') },
    devDependencies: {},
  })
})

it('updates what the project has, and leaves in production what production needs', () => {
  const before = { dependencies: specs('1.0.0', 'client', 'internal') }
  expect(add(before, ['testing'], true)).toEqual({
    dependencies: specs('2.0.0', 'client', 'internal'),
    devDependencies: specs('2.0.0', 'testing', 'cli'),
  })
})

it('moves a package to production once that needs it', () => {
  const before = { devDependencies: specs('2.0.0', 'testing', 'cli', 'client', 'internal') }
  expect(add(before, ['client'])).toEqual({
    dependencies: specs('2.0.0', 'client', 'internal'),
    devDependencies: specs('2.0.0', 'testing', 'cli'),
  })
})

it('replaces kafkajs when asked to', () => {
  expect(add({ dependencies: { kafkajs: '^2.2.4' } }, ['kafkajs']).dependencies).toEqual({
    kafkajs: 'file:vendor/naru-kafkajs-2.0.0.tgz',
    ...specs('2.0.0', 'client', 'internal'),
  })
})

it('rejects an unknown name', () => {
  expect(() => add({}, ['client', 'clinet; ls'])).toThrow('Unknown package clinet; ls')
})
