/** The form in which sockets report an IP address. Undefined if `host` is not one. */
export function canonicalIpAddress(host: string): string | undefined {
  const [, ipv4] = /^(?:::ffff:)?(\d+(?:\.\d+){3})$/.exec(host) ?? []
  return ipv4 === undefined
    ? URL.parse(`http://[${host}]`)?.hostname.slice(1, -1)
    : URL.parse(`http://${ipv4}`)?.hostname
}
