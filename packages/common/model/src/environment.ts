/**
 * Whether Kubernetes has set the variable, as it does in every pod for each service of the
 * namespace, such as `kafka-ssl`.
 */
export function isServiceLink(variable: string, value: string): boolean {
  return (
    /_SERVICE_(HOST|PORT(_\w+)?)$/.test(variable) ||
    /_PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?$/.test(variable) ||
    (variable.endsWith('_PORT') && /^(tcp|udp|sctp):\/\//.test(value))
  )
}

/** Reads `_` as a dot, `__` as an underscore and `___` as a hyphen. */
export function keyOfVariable(variable: string): string {
  const characters = ['.', '_', '-']
  return variable.toLowerCase().replace(/_{1,3}/g, ({ length }) => characters[length - 1] as string)
}
