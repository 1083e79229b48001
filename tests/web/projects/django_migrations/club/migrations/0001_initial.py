import os

from django.db import migrations, models

from club import models as club


def add_founder(apps, editor):
    apps.get_model("club", "Member").objects.using(editor.connection.alias).create(name=club.founder())


class Migration(migrations.Migration):
    operations = (
        migrations.CreateModel(
            "Member",
            [
                ("id", models.AutoField(primary_key=True)),
                ("name", models.CharField(max_length=50)),
                ("credit", models.IntegerField(default=0)),
            ],
        ),
        migrations.RunSQL("CREATE UNIQUE INDEX one_name ON club_member (lower(name))"),
        migrations.RunSQL(os.environ.get("MIGRATION", "SELECT 1")),
        migrations.RunPython(add_founder),
    )
