"""A program as a company would deploy it: it names its domain in a rule, and subscribes when it starts."""

import asyncio

import hanse


class Lots:
    def __init__(self, context):
        self.context = context
        context.subscribe("recalls", handlers=["recalled"])

    def recall(self, caller, lot):
        self.context.publish("recalls", "recalled", lot)

    def recalled(self, publisher, lot):
        self.context.store[lot] = publisher.member_of("food").name

    def recalled_by(self, caller, lot):
        return self.context.store.get(lot, "nobody")


async def main():
    async with hanse.connect() as node:
        await node.domain("food")
        await (await node.durable_engine("lots/1.0", name="lots", callers={"members_of": "food"})(Lots)).serve()


asyncio.run(main())
