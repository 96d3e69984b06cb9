/** What the broker has told a consumer of a Failover subscription since its last subscribe. Mutable, without an Effect runtime. */

type Current =
  /** No notice has come. The other subscription types never get one. */
  | "unknown"
  | "active"
  /**
   * Active, and told so again. If a peer was chosen for less than the failover delay, the broker only repeats its notice, and sends
   * everything again. The next entry shows whether it does.
   */
  | "mayRewind"
  | "passive"

export class Role {
  private state: Current = "unknown"

  get current(): Current {
    return this.state
  }

  /** Whether the broker has declared this consumer active. */
  get isChosen(): boolean {
    return this.state === "active" || this.state === "mayRewind"
  }

  onNotice(isActive: boolean): void {
    this.state = !isActive ? "passive" : this.isChosen ? "mayRewind" : "active"
  }

  /** Called at an entry, which shows whether the broker has rewound, and at a new epoch, which expects everything again. */
  endDoubt(): void {
    if (this.state === "mayRewind") this.state = "active"
  }

  onLeft(): void {
    this.state = "unknown"
  }
}
