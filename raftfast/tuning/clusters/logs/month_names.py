"""Reads the abbreviated month names that syslog and journalctl write in the local language."""

# The month names come from the locales of the GNU C library. Languages that number their months
# need no entry.
_LANGUAGES = tuple(
    tuple(names.split())
    for names in (
        "jan feb mar apr may jun jul aug sep oct nov dec",
        "jan feb mär apr mai jun jul aug sep okt nov dez",
        "jän feb mär apr mai jun jul aug sep okt nov dez",
        "janv févr mars avril mai juin juil août sept oct nov déc",
        "ene feb mar abr may jun jul ago sep oct nov dic",
        "jan fev mar abr mai jun jul ago set out nov dez",
        "gen feb mar apr mag giu lug ago set ott nov dic",
        "jan feb mrt apr mei jun jul aug sep okt nov dec",
        "sty lut mar kwi maj cze lip sie wrz paź lis gru",
        "янв фев мар апр мая июн июл авг сен окт ноя дек",
        "січ лют бер кві тра чер лип сер вер жов лис гру",
        "led úno bře dub kvě čen čec srp zář říj lis pro",
        "jan feb mar apr máj jún júl aug sep okt nov dec",
        "jan feb mar apr maj jun jul aug sep okt nov dec",
        "jan feb mars april mai juni juli aug sep okt nov des",
        "tammi helmi maalis huhti touko kesä heinä elo syys loka marras joulu",
        "jan febr márc ápr máj jún júl aug szept okt nov dec",
        "ian feb mar apr mai iun iul aug sep oct nov dec",
        "oca şub mar nis may haz tem ağu eyl eki kas ara",
        "ιαν φεβ μαρ απρ μαΐ ιουν ιουλ αυγ σεπ οκτ νοε δεκ",
        "яну фев мар апр май юни юли авг сеп окт ное дек",
        "jan feb mar apr mei jun jul agu sep okt nov des",
        "gen febr març abr maig juny jul ag set oct nov des",
        "sij velj ožu tra svi lip srp kol ruj lis stu pro",
        "ינו פבר מרץ אפר מאי יונ יול אוג ספט אוק נוב דצמ",
        "ينا فبر مار أبر ماي يون يول أغس سبت أكت نوف ديس",
    )
)


class MonthNames:
    """Converts the month names in one file to numbers, assuming that the file uses one language."""

    def __init__(self, latest: int) -> None:
        """The first unknown name is assumed to mean `latest`, the file's modification month."""
        self._latest = latest
        self._language: tuple[str, ...] = ()
        self._unknown: dict[str, int] = {}

    def number(self, name: str) -> int:
        """Return the number of a month, from 1 to 12.

        Names in an unknown language get consecutive numbers in the order in which they appear, so
        that the intervals between lines are still about right.
        """
        name = name.strip(" .").lower()
        if digits := "".join(filter(str.isdecimal, name)):  # "12月"
            return (int(digits) - 1) % 12 + 1
        name = name.rpartition(" ")[2]  # Drop a leading weekday or "de".
        for language in (self._language, *_LANGUAGES):
            if name in language:
                self._language = language
                return language.index(name) + 1
        if name not in self._unknown:
            self._unknown[name] = (self._latest - 1 + len(self._unknown)) % 12 + 1
        return self._unknown[name]
