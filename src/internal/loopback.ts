/** Whether a host name or address means this machine, so that nobody can listen in between. */
export const isLoopback = (host: string): boolean => /^(?:localhost|127(?:\.\d+){3}|\[::1\]|::1)$/i.test(host)
