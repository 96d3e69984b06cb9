/**
 * The tables of the outbox and the inbox, for an application's own migrations.
 */

/** Gives the statement that creates a table. With an existing table, the service needs no right to create one. */
export const createTableSql = async (
  of: "outbox" | "inbox",
  options?: { readonly table?: string | undefined }
): Promise<string> => {
  if (of === "outbox") return (await import("../../SqlOutbox.ts")).createTableSql(options)
  if (of === "inbox") return (await import("../../SqlInbox.ts")).createTableSql(options)
  throw new TypeError(`createTableSql: the first argument must be "outbox" or "inbox"`)
}
