// Holds every command to the conventions of docs/reference/COMMAND-LINE.md#scripts.
import { loadAllCommands } from '@naru/cli-kit/program'
import { expect, it } from 'vitest'
import { sections } from './program.ts'

const commands = await loadAllCommands(Object.values(sections))

const readOnlyVerbs =
  /\b(list|describe|failed|status|lag|members|why|check|validate|verify|get|rules|export|info|health|id|features)$/

/** The commands that neither create, alter nor delete one resource by its name. */
const withoutCondition: Readonly<Record<string, RegExp>> = {
  'run a process': /^(dev|top|demo .*|(.* )?start|connect run|sql shell)$/,
  'read or write records': /^(produce|consume|events)$/,
  'need no cluster': /^(add|errors|version|completion|security init|storage copy)$/,
  'change the cluster as a whole':
    /^(cluster .*|storage replace|quorum (move|transfer|recover|rejoin))$/,
  'move replicas or leaders':
    /^(broker (demote|reinstate|drain|decommission)|partition (elect|move))$/,
  'compare the cluster with a file': /^(apply|diff)$/,
  'keep what exists already': /^(schema import|security services)$/,
  'end a transaction, whose id remains': /^txn abort$/,
  'replace lost objects, and fail if there are none': /^storage repair$/,
  'remove the objects of a topic that no longer exists': /^storage erase$/,
  'create a topic, or continue an unfinished one': /^topic restore$/,
  'create or extend a mirror, as needed': /^mirror reverse$/,
}

/** The commands in which a second name would be ambiguous. */
const withOneName: Readonly<Record<string, string>> = {
  'schema delete': 'the second argument is a version',
  'mirror create': 'the options describe one mirror',
}

it.each(commands)('naru %s has the condition that suits its verb', (path, { options }) => {
  const conditions = options.map(({ long }) => long).filter((flag) => flag?.startsWith('--if-'))
  const isExempt = [readOnlyVerbs, ...Object.values(withoutCondition)].some((rule) =>
    rule.test(path),
  )
  const isCreation = /^(\S+ (create|register)|(acl|quorum) add)$/.test(path)
  expect(conditions).toEqual(isExempt ? [] : [isCreation ? '--if-not-exists' : '--if-exists'])
})

it.each(commands.filter(([path]) => / (create|delete|describe)$/.test(path)))(
  'naru %s takes several names unless that is ambiguous',
  (path, { registeredArguments }) => {
    expect(registeredArguments[0]?.variadic).toBe(!(path in withOneName))
  },
)
