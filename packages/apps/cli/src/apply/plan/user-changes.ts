/**
 * Plans the changes of SCRAM users for `naru apply`. Brokers do not reveal passwords, so a declared
 * one has been compared by logging in with it (`passwordMatches`). The credentials of the caller,
 * the brokers and the services are never deleted, which would lock them out.
 */
import { entriesOf, type Mechanism, type User, unlisted } from '../state.ts'
import { type Change, type Planning, transition } from './change.ts'
import { isPrunablePrincipal, servicePrincipals } from './ownership.ts'

const allMechanisms: readonly Mechanism[] = ['SCRAM-SHA-256', 'SCRAM-SHA-512']
/**
 * The user as which brokers log in after `naru security init`. A broker does not reveal its own
 * login, so the name is assumed.
 */
const brokerUser = 'broker'
const isPlatformUser = (name: string) =>
  name === brokerUser || servicePrincipals.has(`User:${name}`)
const about = (name: string) => ({ kind: 'user', name, path: ['users', name] })

export function planUsers(planning: Planning) {
  const { declared, observed, prune, warnings } = planning
  const pruned = (prune ? unlisted(declared.users, observed.users) : [])
    .filter(([name]) => isPrunablePrincipal(`User:${name}`, observed))
    .filter(([name]) => {
      if (name !== brokerUser && !observed.configuredPrincipals.includes(`User:${name}`))
        return true
      warnings.push(
        `kept user ${name}, which brokers or their settings may need; \`naru user delete\` deletes it`,
      )
      return false
    })
    .map(([name]) => deletion(name, undefined))
  const users = entriesOf(declared.users)
  const isOwn = ({ name }: Change) => `User:${name}` === observed.caller.principal
  const updates = users.flatMap(([name, user]) => planPassword(name, user, planning))
  const deletions = users.flatMap(([name, user]) => planMechanisms(name, user, planning))
  return {
    updates: updates.filter((change) => !isOwn(change)),
    deletions: [...deletions, ...pruned],
    /** A change of the caller's own password must come last, since it closes its connections. */
    ownChanges: updates.filter(isOwn),
  }
}

function deletion(name: string, mechanisms: readonly Mechanism[] | undefined): Change {
  return {
    ...about(name),
    kind: mechanisms === undefined ? 'user' : 'credential',
    action: 'delete',
    details: mechanisms ?? [],
    request: { type: 'deleteCredentials', mechanisms },
  }
}

/** The mechanisms that a user has, but that its entry omits. */
function surplusOf(name: string, { mechanisms }: User, { observed }: Planning): Mechanism[] {
  const current = observed.users?.get(name)?.mechanisms ?? []
  return current.filter((mechanism) => mechanisms?.includes(mechanism) === false)
}

function planMechanisms(name: string, user: User, planning: Planning): Change[] {
  const surplus = surplusOf(name, user, planning)
  if (surplus.length === 0) return []
  const isOwn = `User:${name}` === planning.observed.caller.principal
  if (!isOwn && !isPlatformUser(name)) return [deletion(name, surplus)]
  const who = isOwn ? 'you' : 'brokers or services'
  planning.warnings.push(`kept the ${surplus} credential of user ${name}, which ${who} may need`)
  return []
}

function planPassword(name: string, user: User, planning: Planning): Change[] {
  const { observed, rewriteSecrets, problems, warnings } = planning
  const current = observed.users?.get(name)
  const existing = current?.mechanisms ?? []
  const { password, iterations = current?.iterations } = user
  const wanted = user.mechanisms ?? current?.mechanisms ?? allMechanisms
  const matches = observed.passwordMatches.get(name)
  const isUnknown = current !== undefined && password !== undefined && matches === undefined
  const details = [
    ...wanted.filter((it) => !existing.includes(it)).map((it) => `mechanism: ${it}`),
    ...(iterations === current?.iterations
      ? []
      : [transition('iterations', current?.iterations, iterations)]),
    ...(matches === false ? ['password: changed'] : []),
    ...(isUnknown && rewriteSecrets ? ['password: rewritten'] : []),
  ]
  if (details.length === 0) {
    if (isUnknown) {
      warnings.push(
        `the password of user ${name} was not compared, because the bootstrap listener accepts none of its mechanisms; --rewrite-secrets sets it`,
      )
    }
    return []
  }
  if (password === undefined) {
    const message = `password is required to ${current ? 'change' : 'create'} user ${name}`
    problems.push({ path: ['users', name], message })
    return []
  }
  // Each existing mechanism gets the new password, or the old one would stay valid for it.
  const mechanisms = allMechanisms.filter((it) => wanted.includes(it) || existing.includes(it))
  const request = { type: 'setPassword', user: { password, mechanisms, iterations } } as const
  const change: Change = { ...about(name), action: current ? 'update' : 'create', details, request }
  // An exported file lists the users of brokers and services too. Those processes read their
  // passwords from their own settings, which `naru apply` does not change.
  if (!isPlatformUser(name) || current === undefined || matches === true) return [change]
  const caution = `brokers or services that log in as ${name} fail until their settings have this password`
  return [{ ...change, caution }]
}
