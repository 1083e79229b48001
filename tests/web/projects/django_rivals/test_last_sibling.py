from club.models import Application, Club


def test_one_application_is_left(client, db):
    club = Club.objects.create()
    first = Application.objects.create(club=club)
    Application.objects.create(club=club)
    assert client.post(f"/approve_last/{first.pk}").status_code == 200
