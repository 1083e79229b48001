"""python-telegram-bot 22.8: user data stored by PicklePersistence."""

from telegram.ext import PicklePersistence

ALONE = True


async def open(path: str) -> PicklePersistence:
    persistence = PicklePersistence(path)
    await persistence.get_user_data()
    return persistence


async def update(persistence: PicklePersistence, user: int, text: str) -> None:
    await persistence.update_user_data(user, {"text": text})


async def users(persistence: PicklePersistence) -> dict[int, dict[str, str]]:
    return await persistence.get_user_data()
