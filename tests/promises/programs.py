"""Makes a random program from a seed. All times are in seconds."""

import math
from random import Random
from typing import NamedTuple

ADAPTERS = ("Lock", "AsyncLock", "redlock")
#: The steps that a player asks the runner to carry out.
FAULTS = ("cut", "silence requests", "silence answers", "delay requests", "delay answers", "pause")
#: Longer than any program. JSON has no infinity.
FOREVER_SECONDS = 3600
#: What an adapter adds to the lease of an acquire that may have to queue.
QUEUE_COST_SECONDS = 2
ROUND_COUNT_MAX = 4


class Step(NamedTuple):
    """A fault, a `sleep`, a `block` of the thread, or a call.

    The calls are `acquire`, `using`, `release`, `owned`, `signal`, `deadline` (`expiration` or
    `valid_before`), `reacquire`, `extend` (from now) and `add` (Python's default for `extend`).
    """

    action: str
    seconds: float = 0
    #: Whether the next step begins without waiting for this call.
    overlaps: bool = False
    cancel_after: float | None = None
    is_fault: bool = False

    def __str__(self) -> str:
        text = f"{self.action} {self.seconds:g} s" if self.seconds else self.action
        if self.cancel_after is not None:
            return f"{text}, cancel after {self.cancel_after:g} s"
        return f"{text}, in the background" if self.overlaps else text


class Program(NamedTuple):
    """The options of one lock, and what happens to it."""

    seed: int
    adapter: str
    timeout: float
    #: The lease with which the adapter acquires the lock, according to its manual.
    lease: int
    may_queue: bool
    hold_max: int | None
    steps: list[Step]

    @property
    def is_disturbed(self) -> bool:
        """Whether any step can get in the way of renewals."""
        return any(step.is_fault or step.action == "block" for step in self.steps)


def generate(seed: int) -> Program:
    """Return the program of a seed. The adapters take turns."""
    random = Random(seed)
    program = _options(seed, random)
    steps = program.steps
    is_disturbed = random.random() < 0.8
    is_routine = program.adapter == "redlock" and random.random() < 0.25
    overrun_chance = 0.6 if is_routine else 0.1

    if is_disturbed and random.random() < 0.2:
        steps.append(Step("delay answers", 0.2, is_fault=True))
    steps.append(Step("using" if is_routine else "acquire", program.timeout))

    # Without a permanent cut, later renewals would make up for a promise that was given too soon.
    round_count = random.randint(2, ROUND_COUNT_MAX)
    has_cut = is_disturbed and random.random() < 0.85
    last_connected_round = round_count - random.choice([1, 2])
    for number in range(round_count):
        if is_disturbed and number <= last_connected_round and random.random() < 0.4:
            steps.append(_fault(program, random))
        if is_disturbed and number == round_count - 1 and random.random() < overrun_chance:
            steps.append(_overrun(program, random))
        else:
            steps.append(_work(program, random, may_block=is_disturbed))
        steps += [Step("signal")] if is_routine else _calls(program, random)
        if has_cut and number == last_connected_round:
            steps.append(Step("cut", FOREVER_SECONDS, is_fault=True))

    if not (has_cut or is_routine) and random.random() < 0.3:
        steps.append(Step("release"))
    return program


def _options(seed: int, random: Random) -> Program:
    adapter = ADAPTERS[seed % len(ADAPTERS)]
    # The longest timeout outlasts the time after which a call stops waiting for an answer.
    timeout = random.choice([1.5, 2, 3, 9])
    may_queue = random.random() < 0.5
    hold_max = random.choice([None, None, FOREVER_SECONDS])

    lease = math.ceil(timeout)
    if adapter != "redlock" and hold_max is not None:
        lease = random.choice([2, lease, 9])
    elif adapter == "redlock" or may_queue:
        lease += QUEUE_COST_SECONDS
    return Program(seed, adapter, timeout, lease, may_queue, hold_max, [])


def _fault(program: Program, random: Random) -> Step:
    action = random.choice(FAULTS)
    longest = 1 if action.startswith("delay") else min(program.lease * 1.5, 7)
    return Step(action, round(random.uniform(0.1, longest), 2), is_fault=True)


def _work(program: Program, random: Random, *, may_block: bool) -> Step:
    action = "block" if may_block and random.random() < 0.4 else "sleep"
    return Step(action, round(min(program.timeout, 4) * random.uniform(0.02, 0.5), 2))


def _overrun(program: Program, random: Random) -> Step:
    """Return a step that may outlast the lease."""
    action = random.choice(["block", "pause"])
    seconds = round(program.lease * random.uniform(0.9, 1.5), 2)
    return Step(action, seconds, is_fault=action in FAULTS)


def _calls(program: Program, random: Random) -> list[Step]:
    if random.random() < 0.2:  # Two parts of the program ask for more time at once.
        action = "extend" if program.adapter == "redlock" else "add"
        return [
            _call(action, program, random)._replace(overlaps=overlaps, cancel_after=None)
            for overlaps in (True, False)
        ]

    weights = {"extend": 8, "deadline": 3, "release": 1}
    if program.adapter != "redlock":
        weights |= {"extend": 2, "add": 5, "reacquire": 3, "owned": 2}

    actions = random.choices(list(weights), list(weights.values()), k=random.randint(1, 3))
    return [_call(action, program, random) for action in actions]


def _call(action: str, program: Program, random: Random) -> Step:
    seconds = {
        "add": random.uniform(0.3, 3),
        "extend": program.lease * random.uniform(0.2, 1.2) + random.choice([0, 3]),
        "reacquire": program.timeout,
    }
    step = Step(action, round(seconds.get(action, 0), 2))
    if action == "deadline":
        return step

    # JavaScript can't cancel a call. It can only stop waiting, as it does for an overlapping one.
    if program.adapter != "redlock" and random.random() < (0.6 if action == "release" else 0.15):
        return step._replace(cancel_after=random.choice([0.0002, 0.0002, 0.05, 0.5]))
    return step._replace(overlaps=random.random() < 0.35)
