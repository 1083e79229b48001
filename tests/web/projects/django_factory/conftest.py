import pytest
from shop.models import Wallet


@pytest.fixture
def post(rf):
    return rf.post("")


@pytest.fixture
def post_with_wallet(post, db):
    """It takes a request and writes, but it is no view."""
    post.wallet = Wallet.objects.create()
    return post
